// The route of one prompt. The cards of the CDS Hooks service link to it.

export const promptRoute = (id: string) => `recognition/${id}`;

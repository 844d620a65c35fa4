// Lets the component library add its style sheets under the page's content security policy.

export const nonce = document.querySelector<HTMLMetaElement>('meta[name="csp-nonce"]')?.content ?? '';

/** The library's scroll lock and scrollbar measurement ignore its `csp` setting, so new style elements get the nonce here. */
export function addNonceToNewStyles() {
  const create = document.createElement.bind(document);
  document.createElement = (tag: string, options?: ElementCreationOptions) => {
    const element = create(tag, options);
    if (element instanceof HTMLStyleElement) element.nonce = nonce;
    return element as never;
  };
}

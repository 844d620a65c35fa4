// The bundler loads these files as text.
declare module 'catalogue/*.txt' {
  const text: string;
  export default text;
}

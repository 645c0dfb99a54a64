/** The address of the node, for the server and for browsers. */
export const server: string = process.env.ROLLCALL_SERVER ?? 'http://127.0.0.1:8080';

/** The SDK's version, as in package.json. Operators see it in the list of connections. */
export const version: string = '1.1.0';

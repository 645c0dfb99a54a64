/** That of package.json. Operators see it in their list of connections. */
export const version: string = '0.1.0';

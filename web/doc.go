// Package web serves the demo page that a node offers in development mode. The page lists users with their presence,
// and lets visitors change their own.
//
// The package owns the files in assets and their response headers. It does not call the rest of the node: the page is
// an ordinary client of the TypeScript SDK and the development issuer, and loads nothing from other origins.
//
// The page's source is in src, starting at app.ts. "make page" bundles it with the SDK into assets/app.js, which is
// committed so that a node builds without npm.
package web

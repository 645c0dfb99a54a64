// Package web serves the page on which people find colleagues, see their presence and set their own.
//
// The package owns the files in assets and their response headers. It does not call the rest of the node: the page is
// an ordinary client of the TypeScript SDK, and loads nothing from other origins.
//
// The page's source is in src, starting at app.tsx, with a folder for each subject. "make page" bundles it with the SDK
// and Preact into assets/app.js, which is committed so that a node builds without npm.
//
// The package also serves the admin page, which is a client of the admin API. Its source is in src/admin, and its bundle
// is admin/admin.js.
package web

// Package web is the page that a node shows to people in development mode: who
// is here, what they are doing, and the means to change it.
//
// It owns the files below assets and the headers they are served with. It never
// talks to the rest of the node: the page is an app like any other, of the
// TypeScript SDK and the development issuer, and loads nothing from elsewhere.
//
// The connection, the list, the badges and the picker are the SDK's; src has
// what is around them, beginning with app.ts. "make page" bundles both into
// assets/app.js, which is committed so that a node builds without npm.
package web

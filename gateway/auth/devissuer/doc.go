// Package devissuer is a token issuer for development. It gives a token of a demo user to anybody who asks, so a node
// can be used without an identity provider. Its tokens go through the same verification as real ones.
//
// It owns the demo directory and an ES256 key, which is kept in a file so that tokens survive a restart. It never asks
// for a password, so it must be mounted only in development mode and on a loopback address. In addition, it refuses
// requests to foreign host names and from other sites' pages, so that a web page cannot get a token through a
// developer's browser.
//
//	GET  <base>/.well-known/openid-configuration   discovery
//	GET  <base>/jwks                               the public key
//	GET  <base>/token?user=alice                   {"access_token": .., "expires_in": 3600}
//	POST <base>/token   user=alice                 the same
//	     <base>/token?app=1[&tenant=<id>]          the demo application
//
// <base> is the path of the issuer's URL, which is /dev in a node. A verifier in the same process uses [Issuer.Keys]
// instead of HTTP, so the two can start in any order.
package devissuer

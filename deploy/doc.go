// Package deploy has no code. Its folders hold what installs Rollcall, and its tests,
// which make deploy-test runs, use what tools/packages builds from them.
//
// The tests need no container engine and no Kubernetes. They read the rendered chart and
// the compose file and do to processes what these say: each in the image's root, as the
// image's user, with an address of its own.
package deploy

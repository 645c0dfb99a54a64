// Package deploy has no code. Its folders hold the files that install Rollcall. Its tests, part of make check, use
// the packages that tools/packages builds from them.
//
// Most tests need neither a container engine nor Kubernetes. They read the rendered chart and the compose file, and
// start plain processes as those files specify: each in the image's root, as the image's user, with its own address.
// One test of make long runs the chart under a kubelet, in the virtual machine of tools/guest.
package deploy

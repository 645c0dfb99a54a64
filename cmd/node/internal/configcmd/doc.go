// Package configcmd has the commands that check, show and reload a node's settings. None of them starts a node.
package configcmd

package main

import "rollcall/cmd/loadtest/cli"

func main() { cli.Main("loadtest") }

// Command typecheck reports what would keep packages from compiling for the system in GOOS and GOARCH.
//
//	typecheck [-test] [-tags LIST] DIR PACKAGE...
//
// It checks the packages and their dependencies from source. That takes a tenth of the time of go build or go vet, which
// compile every dependency again for each system.
package main

import (
	"flag"
	"fmt"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	tests := flag.Bool("test", false, "check the tests too")
	tags := flag.String("tags", "", "build tags")
	flag.Parse()
	if flag.NArg() < 2 {
		fmt.Fprintln(os.Stderr, "usage: typecheck [-test] [-tags LIST] DIR PACKAGE...")
		os.Exit(2)
	}
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax,
		Dir:  flag.Arg(0), Tests: *tests, BuildFlags: []string{"-tags=" + *tags},
	}, flag.Args()[1:]...)
	if err != nil {
		fmt.Fprintln(os.Stderr, "typecheck:", err)
		os.Exit(2)
	}
	if packages.PrintErrors(loaded) > 0 || len(loaded) == 0 {
		os.Exit(1)
	}
	fmt.Printf("%s/%s: %d packages have no error\n", os.Getenv("GOOS"), os.Getenv("GOARCH"), len(loaded))
}

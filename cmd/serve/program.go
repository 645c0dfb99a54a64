package serve

import (
	"os"
	"path/filepath"
	"strings"
)

// Program is what help and advice call the program: rollcall where it is installed,
// since node is also the name of Node.js, and node in a checkout.
func Program() string {
	if strings.HasPrefix(strings.ToLower(filepath.Base(os.Args[0])), "rollcall") {
		return "rollcall"
	}
	return "node"
}

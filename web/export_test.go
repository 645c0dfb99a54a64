package web

// Paths lists what is served.
func Paths() []string {
	var paths []string
	for path := range load("assets") {
		paths = append(paths, path)
	}
	return paths
}

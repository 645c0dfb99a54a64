// Package apispec holds the machine-readable description of the API, and serves it.
//
// The JSON files are built from the YAML files in src by
//
//	go test ./gateway/internal/apispec -rewrite
//
// The package has no state and validates nothing. The tests in test/clustertest/contract compare the
// description with real nodes.
package apispec

import (
	_ "embed"
	"io"
	"net/http"
)

var (
	//go:embed openapi.json
	openAPI string
	//go:embed frames.schema.json
	frames string
)

// ServeOpenAPI answers with the OpenAPI document of the native and admin routes.
func ServeOpenAPI(w http.ResponseWriter, _ *http.Request) { serve(w, openAPI) }

// ServeFrames answers with the JSON Schema of the WebSocket's frames.
func ServeFrames(w http.ResponseWriter, _ *http.Request) { serve(w, frames) }

func serve(w http.ResponseWriter, document string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = io.WriteString(w, document) // an error means that the caller is gone
}

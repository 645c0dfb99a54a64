package main

import (
	"strings"
	"testing"
)

// The GUID of the user "auth0|42" in the tenant "example", computed with Python's uuid.uuid5.
const namedUser, namedGUID = "auth0|42", "654ef224-878f-5d62-be7d-01f49c325b80"

func TestReadTokenAcceptsCopiedForms(t *testing.T) {
	for _, typed := range []string{
		"\ufeffa.b.c\r\n", `"a.b.c"`, "a.b\n  .c", "Bearer a.b.c", "'authorization: bearer a.b.c'", "\xff\xfea\x00.\x00b\x00.\x00c\x00",
	} {
		if got, err := readToken(strings.NewReader(typed)); got != "a.b.c" {
			t.Errorf("%q is %q, %v", typed, got, err)
		}
	}
	for args, ok := range map[string]bool{"token explain": true, "token --app": true, "token": false, "token a.b.c": false, "token explain --app": false} {
		if _, err := parseCommand(new(commands), strings.Fields(args)...); (err == nil) != ok {
			t.Errorf("%s: %v", args, err)
		}
	}
}

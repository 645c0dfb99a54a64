package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"rollcall/gateway/auth"
	"rollcall/saved"
)

// explain has a running node check the token of in, and fails if the node refuses it.
func (t *Token) explain(ctx context.Context, in io.Reader, out io.Writer) error {
	token, err := readToken(in)
	if err != nil {
		return fmt.Errorf("standard input: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*adminTime) // the node may wait for the issuer
	defer cancel()
	body, _ := json.Marshal(map[string]string{"token": token}) // texts cannot fail
	answer, err := t.open(ctx, http.MethodPost, "/admin/v1/token", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer func() { _ = answer.Close() }() // it was read
	var e auth.Explanation
	if err := json.NewDecoder(io.LimitReader(answer, maxAnswer)).Decode(&e); err != nil {
		return fmt.Errorf("answer of %s: %w", t.Admin, err)
	}
	for _, f := range e.Findings {
		verdict := "ok"
		if !f.OK {
			verdict = "REFUSED"
		}
		if _, err := fmt.Fprintf(out, "%-8s %-12s %s\n", verdict, plain(string(f.Check)), plain(f.Text)); err != nil {
			return err
		}
	}
	if _, err := io.WriteString(out, proposalsText(e.Proposals)); err != nil {
		return err
	}
	if !e.Accepted {
		return errors.New("the node refuses this token")
	}
	_, err = fmt.Fprintln(out, "the node accepts this token")
	return err
}

func proposalsText(all []auth.Proposal) string {
	var lines []string
	for _, p := range all {
		flag := "--" + plain(p.Flag) + "="
		if p.Replaces != "" {
			lines = append(lines, "remove   "+flag+shellWord(plain(p.Replaces)))
		}
		lines = append(lines, "try      "+flag+shellWord(plain(p.Value)), "         "+plain(p.Note))
	}
	if len(lines) == 0 {
		return ""
	}
	return "proposal: keep the node's other settings, and make all of these changes\n" + strings.Join(lines, "\n") + "\n"
}

var safeInShell = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellWord quotes a text for a POSIX shell. Proposals have values from the token, and are meant to be pasted.
func shellWord(text string) string {
	if safeInShell.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

var bearerPrefix = regexp.MustCompile(`(?i)^(authorization:\s*)?bearer\s+`)

// readToken takes a token as people copy it: in quotation marks, broken into lines, as
// a header, or inside the answer of a token endpoint.
func readToken(in io.Reader) (string, error) {
	const most = 3 * auth.MaxToken
	data, err := io.ReadAll(io.LimitReader(in, most+1))
	if err != nil {
		return "", err
	}
	if len(data) > most {
		return "", fmt.Errorf("too long: a token has at most %d bytes", auth.MaxToken)
	}
	if data, err = saved.Text(data); err != nil {
		return "", err
	}
	text := strings.Trim(strings.TrimSpace(string(data)), `"'`)
	var answer struct {
		Token string `json:"access_token"`
	}
	if json.Unmarshal(data, &answer) == nil {
		text = answer.Token
	}
	if text = strings.Join(strings.Fields(bearerPrefix.ReplaceAllString(text, "")), ""); text == "" {
		return "", errors.New("want an access token, or JSON with access_token")
	}
	return text, nil
}

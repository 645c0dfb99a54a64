package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"rollcall/saved"
)

// Command are users whose tokens the operator has supplied.
type Command struct {
	users  []User
	tokens []cachedToken
}

// commandTime bounds the program.
const commandTime = 10 * time.Minute

// RunCommand runs a shell command, writes a line "tenant user" to it for each
// user that is needed, both GUIDs, and reads a token from it for each, a line
// each. The tokens may be of other users; the same user twice is an error.
func RunCommand(ctx context.Context, command string, n Needs) (*Command, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	var in bytes.Buffer
	for _, u := range n.generate() {
		fmt.Fprintf(&in, "%s %s\n", u.Tenant, strings.TrimPrefix(u.MRI, "8:orgid:"))
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	if runtime.GOOS == "windows" {
		cmd = exec.CommandContext(ctx, "cmd", "/C", command)
	}
	cmd.Stdin, cmd.Stderr = &in, os.Stderr
	cmd.WaitDelay = time.Second // what the shell has started may live on, with the pipe
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("--token-command: %w", errors.Join(err, ctx.Err()))
	}
	return n.supplied(ctx, out, "--token-command", " of its output", asToken)
}

// ReadFile reads a token a line, each of another user.
func ReadFile(ctx context.Context, file string, n Needs) (*Command, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("--token-file: %w", err)
	}
	return n.supplied(ctx, text, "--token-file", " of "+file, asToken)
}

func asToken(line string) (string, error) {
	return strings.TrimPrefix(strings.Trim(line, `"`), "Bearer "), nil
}

// maxToken is far above what a node takes, in bytes.
const maxToken = 64 << 10

// supplied makes a token of each line of a text, until there are enough. flag and where name it in errors.
func (n Needs) supplied(ctx context.Context, text []byte, flag, where string, tokenOf func(line string) (string, error)) (*Command, error) {
	for word := range bytes.FieldsSeq(text) {
		if len(word) > maxToken {
			return nil, fmt.Errorf("%s: token too long: %d bytes", flag, len(word))
		}
	}
	text, err := saved.Text(text)
	if err != nil {
		return nil, fmt.Errorf("%s: the text%s %w", flag, where, err)
	}
	c, seen := &Command{}, map[User]int{}
	for number, line := range lines(string(text)) {
		var u User
		var t cachedToken
		if t.token, err = tokenOf(line); err == nil {
			u, t.ends, err = n.identify(ctx, t.token)
		}
		if err == nil && seen[u] > 0 {
			err = fmt.Errorf("a token of the same user as line %d", seen[u])
		}
		if err != nil {
			return nil, fmt.Errorf("%s, line %d%s: %w", flag, number, where, err)
		}
		seen[u], c.users, c.tokens = number, append(c.users, u), append(c.tokens, t)
		if len(c.users) == len(n.Tenant) {
			return c, nil
		}
	}
	return nil, fmt.Errorf("%s: %w: %d tokens for %d users: it takes a line for each, or lower --users", flag, ErrFew, len(c.users), len(n.Tenant))
}

// lines are those that are neither empty nor a comment, by their numbers.
func lines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !yield(i+1, line) {
				return
			}
		}
	}
}

// Users are those of the tokens.
func (c *Command) Users() []User { return c.users }

// Ends is when the first of the tokens ends.
func (c *Command) Ends() time.Time {
	first := c.tokens[0].ends
	for _, h := range c.tokens {
		if h.ends.Before(first) {
			first = h.ends
		}
	}
	return first
}

// Token is the one that was supplied, whatever life it has.
func (c *Command) Token(_ context.Context, user int32) (string, error) {
	return c.tokens[user].token, nil
}

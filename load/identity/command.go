package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"rollcall/internal/files"
)

// Command is a set of users whose tokens the operator has supplied.
type Command struct {
	users  []User
	tokens []cachedToken
}

// commandTime is the timeout of the token command.
const commandTime = 10 * time.Minute

// RunCommand gets tokens from a shell command. It writes one line "tenant user" (two GUIDs) per user to the command's
// input, and reads one token per line from its output. The tokens may belong to other users, but no user may occur
// twice.
func RunCommand(ctx context.Context, command string, n Needs) (*Command, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	var in bytes.Buffer
	for _, u := range n.generate() {
		fmt.Fprintf(&in, "%s %s\n", u.Tenant, strings.TrimPrefix(u.MRI, "8:orgid:"))
	}
	cmd := shell(ctx, command)
	cmd.Stdin, cmd.Stderr = &in, os.Stderr
	cmd.WaitDelay = time.Second // a child of the shell may outlive it and keep the pipe open
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("--token-command: %w", errors.Join(err, ctx.Err()))
	}
	return n.supplied(ctx, out, "--token-command", " of its output", asToken)
}

// ReadFile reads one token per line. Each must belong to a different user.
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

// maxToken limits the size of a supplied token, in bytes. Nodes accept far less.
const maxToken = 64 << 10

// supplied turns lines of text into tokens by calling tokenOf, until every user has one. The arguments flag and where
// name the input in error messages.
func (n Needs) supplied(ctx context.Context, text []byte, flag, where string, tokenOf func(line string) (string, error)) (*Command, error) {
	for word := range bytes.FieldsSeq(text) {
		if len(word) > maxToken {
			return nil, fmt.Errorf("%s: token too long: %d bytes", flag, len(word))
		}
	}
	text, err := files.Text(text)
	if err != nil {
		return nil, fmt.Errorf("%s: the text%s %w", flag, where, err)
	}
	c := &Command{}
	var numbers []int
	name := func(i int) string { return fmt.Sprintf("%s, line %d%s", flag, numbers[i], where) }
	for number, line := range lines(string(text)) {
		numbers = append(numbers, number)
		token, err := tokenOf(line)
		var p payload
		if err == nil {
			p, err = payloadOf(token)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name(len(c.tokens)), err)
		}
		c.tokens = append(c.tokens, cachedToken{token, time.Unix(int64(p.Exp), 0), p.Iss})
		if len(c.tokens) == len(n.Tenant) {
			break
		}
	}
	if c.users, err = n.identify(ctx, c.tokens, name); err != nil {
		return nil, err
	}
	seen := map[string]int{} // by MRI, because the load tester tells people apart by it
	for i, u := range c.users {
		first, twice := seen[u.MRI]
		switch {
		case twice && c.users[first] == u:
			return nil, fmt.Errorf("%s: a token of the same user as line %d", name(i), numbers[first])
		case twice:
			return nil, fmt.Errorf("%s: its user has the same id as that of line %d in another tenant: give each person an id of their own", name(i), numbers[first])
		}
		seen[u.MRI] = i
	}
	if len(c.users) < len(n.Tenant) {
		return nil, fmt.Errorf("%s: %w: %d tokens for %d users: it takes a line for each, or lower --users", flag, ErrFew, len(c.users), len(n.Tenant))
	}
	return c, nil
}

// Group reorders the first users so that those of a tenant are consecutive, and returns the number of each one's tenant.
func (c *Command) Group(first int) (tenant []int32) {
	members := map[string][]int{}
	for i, u := range c.users[:first] {
		members[u.Tenant] = append(members[u.Tenant], i)
	}
	users, tokens := slices.Clone(c.users[:first]), slices.Clone(c.tokens[:first])
	for number, name := range Tenants(users) {
		for _, i := range members[name] {
			c.users[len(tenant)], c.tokens[len(tenant)] = users[i], tokens[i]
			tenant = append(tenant, int32(number))
		}
	}
	return tenant
}

// lines yields the line number and content of each line that is neither empty nor a comment.
func lines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !yield(i+1, line) {
				return
			}
		}
	}
}

// Users returns the users that the tokens belong to.
func (c *Command) Users() []User { return c.users }

// Ends returns the earliest expiry of the tokens.
func (c *Command) Ends() time.Time {
	first := c.tokens[0].ends
	for _, h := range c.tokens {
		if h.ends.Before(first) {
			first = h.ends
		}
	}
	return first
}

// Token returns the user's supplied token, even if it has expired.
func (c *Command) Token(_ context.Context, user int32) (string, error) {
	return c.tokens[user].token, nil
}

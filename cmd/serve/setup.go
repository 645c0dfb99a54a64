package serve

import (
	"errors"

	"rollcall/gateway/auth"
	"rollcall/gateway/signin"
)

// SignIn returns how a node with these settings would sign people in and verify their tokens. It is meant for the setup
// command, which tries that out without a node.
func (s *Flags) SignIn() (*signin.Config, auth.Config, error) {
	page, errPage := s.signIn(s.PublicURL)
	trust, errTrust := s.trust()
	trust.KeyFile = "" // saved keys would hide that the issuer is unreachable
	return page, trust, errors.Join(errPage, errTrust)
}

// CheckTokens is the part of Verify that is about tokens and their claims. The setup command asks again after an error.
func (s *Flags) CheckTokens() error { return s.checkIssuers() }

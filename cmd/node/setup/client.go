package setup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"rollcall/gateway/auth"
	"rollcall/internal/pause"
)

// askProvider settles the provider, and shows what to register there.
func (s *setup) askProvider() error {
	var options []option
	for _, p := range providers {
		options = append(options, option{p.name, p.title})
	}
	options = append(options, ownBackend)
	guess := ""
	switch known := cmp.Or(s.Issuer, s.oldIDs.Issuer); {
	case known == ownBackend.name, hasOwnTokens(s.TokenKey, s.TokenSecretFile):
		guess = ownBackend.name
	case known != "":
		guess = providerOf(issuerURL(known)).name
	}
	if err := s.choose(&s.Provider, "--provider", "Where do your people sign in? If nowhere yet, choose dex", guess, options); err != nil {
		return err
	}
	if err := s.checkKindOfTokens(); err != nil || s.Provider == ownBackend.name {
		return err
	}
	s.provider = providers[slices.IndexFunc(providers, func(p provider) bool { return p.name == s.Provider })]
	s.say("\nRegister Rollcall at %s:\n\n  %s", s.provider.title, strings.ReplaceAll(s.provider.steps, "\n", "\n  "))
	s.say("  Redirect URI: %s\n", s.Address+callbackPath)
	return nil
}

func (s *setup) askIssuer() (err error) {
	form := s.provider.issuer
	if s.HTTPS == byProxy {
		form = strings.Replace(form, ":5556", "", 1) // the proxy serves Dex too
	}
	question, proposal := "Issuer, as "+form, s.oldIDs.Issuer
	if !strings.Contains(form, "<") {
		question, proposal = "Issuer", cmp.Or(proposal, strings.ReplaceAll(form, "HOST", hostOf(s.Address)))
	}
	if err := s.ask(&s.Issuer, "--issuer", question, proposal); err != nil {
		return err
	}
	if s.Issuer, err = s.findIssuer(issuerURL(s.Issuer)); err != nil {
		err = fmt.Errorf("no provider was found at the issuer %s: %w\nCheck the issuer, and that this machine can reach it", s.Issuer, rootCause(err))
		s.Issuer = cmp.Or(proposal, s.Issuer) // for the next attempt
		return err
	}
	if p := providerOf(s.Issuer); p.admission.proves() { // another recipe would admit everybody, or nobody
		s.provider = p
	}
	s.provider = s.provider.at(s.Issuer)
	s.draft.set("issuer", s.Issuer)
	if s.old.PageIssuer != "" {
		s.draft.set("page-issuer", s.Issuer)
	}
	return nil
}

// rootCause returns what the network has said about a failed request, without the layers above it.
func rootCause(err error) error {
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("the name %s cannot be resolved (%s)", e.Name, e.Err)
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err
	}
	return err
}

// issuerURL also accepts the address of the discovery document, which is what many providers show.
func issuerURL(typed string) string {
	issuer, _, _ := strings.Cut(withScheme(typed), "/.well-known/")
	return issuer
}

// findIssuer contacts an issuer, and returns its name with or without the final slash, as the issuer writes it.
func (s *setup) findIssuer(issuer string) (string, error) {
	contact := func(issuer string) error {
		_, err := auth.New(s.ctx, auth.Config{Issuers: []string{issuer}, Audience: "rollcall"})
		return cmp.Or(errors.Unwrap(err), err) // without the name of the package
	}
	err := contact(issuer)
	// A Dex that shares the node's certificate can start only now.
	shares := s.HTTPS == byACME && hostOf(issuer) == hostOf(s.Address)
	for tries := 0; shares && tries < 40 && errors.Is(err, syscall.ECONNREFUSED) && pause.For(s.ctx, time.Second/2) == nil; tries++ {
		err = contact(issuer)
	}
	other, had := strings.CutSuffix(issuer, "/")
	if !had {
		other += "/"
	}
	if err != nil && !errors.Is(err, auth.ErrUnavailable) && contact(other) == nil {
		return other, nil
	}
	return issuer, err
}

// askClient settles the page's client, and which tokens are accepted.
func (s *setup) askClient() error {
	if err := s.ask(&s.ClientID, "--client-id", "Client id", s.old.PageClientID); err != nil {
		return err
	}
	if err := s.askSecret(); err != nil {
		return err
	}
	s.draft.set("page", "true")
	s.draft.set("page-client-id", s.ClientID)
	if s.secret != "" {
		s.draft.setSecret("page-client-secret-file", "page-secret", s.secret+"\n")
	}
	return s.applyRecipe()
}

// hasClient reports whether the present configuration has a client at the chosen issuer.
func (s *setup) hasClient() bool {
	return s.old.PageClientID != "" && slices.Contains(s.old.Issuer, s.Issuer)
}

// askSecret never proposes the present secret for another issuer, to which it would then be sent.
func (s *setup) askSecret() error {
	if path := s.ClientSecretFile; path != "" {
		s.ClientSecretFile = "" // ask after a failure
		text, err := readText(path)
		if text = strings.TrimSpace(text); err != nil || text == "" || strings.ContainsAny(text, "\r\n") {
			return cmp.Or(err, fmt.Errorf("%s must hold the client's secret on one line, and nothing else", path))
		}
		s.secret = text
		return nil
	}
	proposal := ""
	if s.secret != "" || s.hasClient() && s.ClientID == s.old.PageClientID {
		proposal = "unchanged"
	}
	for s.interactive {
		line, err := s.askHidden("Client secret (not shown)", proposal)
		if s.secret = cmp.Or(line, s.secret); err != nil || line != "" || proposal != "" {
			return err
		}
	}
	if proposal == "" {
		return errors.New("--client-secret-file is missing: give it, or run setup in a terminal without --yes")
	}
	return nil
}

// applyRecipe adds the provider's settings. A page that is set up already keeps its own, which may be stricter.
func (s *setup) applyRecipe() error {
	p, audiences := s.provider, s.draft.values("audience")
	if i := slices.Index(audiences, s.old.PageClientID); i >= 0 {
		audiences[i] = s.ClientID
	}
	if !s.hasClient() {
		if audience := cmp.Or(p.audience, s.ClientID); !slices.Contains(audiences, audience) {
			audiences = append(audiences, audience)
		}
		s.draft.fill("page-parameter", p.parameters...)
		if p.alias != "" {
			s.draft.fill("issuer-alias", strings.ReplaceAll(p.alias, "HOST", hostOf(s.Issuer)))
		}
	}
	s.draft.set("audience", audiences...)
	if s.Members == "" && (s.hasClient() || s.draft.has("grant") && !p.admission.proves()) {
		return nil // the file already says who may enter
	}
	return s.askMembers()
}

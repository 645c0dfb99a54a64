package directory

import (
	"cmp"
	"slices"
	"strings"

	"rollcall/presence"
)

// A user id derives from a name in its exact letter case, and a source may spell an address or login name differently
// than the tokens do. The tokens decide, because the user's presence is stored under their id. So an entry moves to the
// spelling that signs in, and all spellings find it by the id of the name in lower case. It never moves back: a spelling
// that it has left signs in as the entry's user.

// maxFormer limits the former ids that an entry remembers.
const maxFormer = 32

// foldedMRI returns the MRI that derives from name in lower case. It returns "" unless u derives from name.
func foldedMRI(u presence.UserID, name string) string {
	if exact, err := presence.NamedUser(u.Tenant, name); err != nil || exact != u {
		return ""
	}
	lower := strings.ToLower(name)
	if lower == name {
		return u.MRI
	}
	return presence.OrgMRI(presence.NameGUID(u.Tenant, lower))
}

// Fold sets p.Folded and reports true, if p.User derives from name.
func (p *Person) Fold(name string) bool {
	folded := foldedMRI(p.User, name)
	if folded != "" {
		p.setFolded(folded)
	}
	return folded != ""
}

// folded returns the MRI that all spellings of the person's name have in common.
func (p *Person) folded() string { return cmp.Or(p.Folded, p.User.MRI) }

func (e *entry) folded() string { return cmp.Or(e.part(partFolded), e.mri()) }

// spellings is like allSpellings, but leaves out the earlier holders of a name that has changed hands.
func (s *Snapshot) spellings(folded string) []*entry {
	all := s.allSpellings(folded)
	if current, changed := s.tenures.current(folded); changed {
		return slices.DeleteFunc(all, func(e *entry) bool { return e.mri() != current.mri })
	}
	return all
}

// allSpellings returns the entries whose name in lower case has the given MRI.
func (s *Snapshot) allSpellings(folded string) (all []*entry) {
	if u := s.user(s.id(folded)); u.shown() != nil {
		all = append(all, u.shown())
	}
	return slices.AppendSeq(all, lookup(s.keys, newKey(fieldFolded, folded)))
}

// Respell sets p.User and p.Folded for an entry that a source is about to write. name is the address or login name from
// which p.User derives; for any other text Respell does nothing. If the directory knows the name in another letter case,
// or the name has changed hands, p gets that user. Set p.Source and p.SourceID first.
func (s *Snapshot) Respell(p *Person, name string) {
	folded := foldedMRI(p.User, name)
	if folded == "" {
		return
	}
	if current, changed := s.tenures.current(folded); changed {
		p.User.MRI = current.mri
	}
	exact, top := p.User.MRI, -1
	for _, e := range s.spellings(folded) {
		signedIn := e.source == Claims && !e.inactive
		own := e.source == p.Source && e.part(partSourceID) == p.SourceID
		if e.source == p.Source && !own && e.mri() != exact && p.Source != CSV {
			continue // the source itself tells the two spellings apart
		}
		if rank := rankOf(signedIn, own, e.mri() == exact, e.source.Listed()); rank > top {
			p.User.MRI, top = e.mri(), rank
		}
	}
	p.setFolded(folded)
}

func (p *Person) setFolded(mri string) {
	if p.Folded = mri; mri == p.User.MRI {
		p.Folded = ""
	}
}

// rankOf orders by the first criterion that differs.
func rankOf(criteria ...bool) (rank int) {
	for _, better := range criteria {
		if rank *= 2; better {
			rank++
		}
	}
	return rank
}

// elsewhere returns the entry that p's source has for the same person under another user, or nil.
func (s *Snapshot) elsewhere(p *Person) *entry {
	handedOver := p.Assigned.takesName || s.tenures.changedHands(p.folded())
	for e := range lookup(s.keys, newKey(FieldSourceID, p.SourceID)) {
		predecessor := handedOver && e.folded() == p.folded()
		if e.source == p.Source && e.mri() != p.User.MRI && e.mri() != p.Assigned.stranger && !predecessor {
			return e
		}
	}
	if handedOver || !p.Source.Listed() || s.counts.BySource[p.Source] == 0 {
		return nil
	}
	for _, e := range s.spellings(p.folded()) {
		if e.source == p.Source && e.mri() != p.User.MRI && e.part(partSourceID) == "" {
			return e
		}
	}
	return nil
}

// formerIDs returns Person.Former for p, which takes the place of e.
func (s *Snapshot) formerIDs(p *Person, e *entry) (ids []string) {
	all := slices.Concat(p.Former, e.list(partFormer), []string{e.mri()})
	if e.folded() != p.folded() && !s.tenures.changedHands(e.folded()) {
		all = append(all, e.folded())
	}
	for _, mri := range all {
		if mri != p.User.MRI && !slices.Contains(ids, mri) {
			ids = append(ids, mri)
		}
	}
	return ids[max(len(ids)-maxFormer, 0):]
}

// match returns the entry that stands for the user of a token, or nil. name is the text from which u derives, or "".
func (s *Snapshot) match(u presence.UserID, name string) *entry {
	own := s.user(u)
	if _, handedOver := s.tenureFor(u, name); own.listed != nil || name == "" || handedOver {
		return own.shown()
	}
	return s.bestSpelling(own, foldedMRI(u, name))
}

// bestSpelling returns the entry that stands for a user whom no source lists under that id, or nil.
func (s *Snapshot) bestSpelling(own user, folded string) (found *entry) {
	top := -1
	if found = own.claimed; found != nil {
		top = rankOf(false, found.inactive, true)
	}
	for _, e := range s.spellings(folded) {
		if rank := rankOf(e.source.Listed(), e.inactive, e.mri() == own.mri); rank > top && s.inAnyCase(e) {
			found, top = e, rank
		}
	}
	return found
}

// inAnyCase reports whether the other spellings of e's name stand for e. A backend that signs its own tokens may have ids
// that differ only in letter case, so there it takes a source's word.
func (s *Snapshot) inAnyCase(e *entry) bool {
	return e.source.Listed() || e.inactive || !presence.IsOwnGUID(s.tenant)
}

// Named returns the user who has name in any letter case, and reports whether that user has an entry.
func (s *Snapshot) Named(name string) (presence.UserID, bool) {
	u, err := presence.NamedUser(s.tenant, name)
	if err != nil {
		return u, false
	}
	u = s.Holder(u, name)
	if e := s.match(u, name); e != nil {
		return s.id(e.mri()), true
	}
	return u, false
}

// SignedIn returns the entry for the user of a token. name is the text from which u derives, or "". If a source lists the
// name in another letter case, the result is that entry with u as its user. Otherwise it is u's own entry or a new one.
// stored reports whether the directory has the result already.
func (s *Snapshot) SignedIn(u presence.UserID, name string) (p Person, stored bool) {
	if p, stored = s.Person(u); stored && p.Source.Listed() {
		return p, true
	}
	if e := s.match(u, name); e != nil && e.source.Listed() {
		p = s.person(e)
		p.ActiveUnknown = true
	} else if stored {
		return p, true
	} else {
		p.Source = Claims
	}
	p.User = u
	p.setFolded(foldedMRI(u, name))
	return p, false
}

// Refuses reports whether the user of a token must not sign in: the person is deactivated, or no longer has the name.
// name is the text from which u derives, or "".
func (s *Snapshot) Refuses(u presence.UserID, name string) bool {
	if s.Holder(u, name) != u {
		return true
	}
	if s.counts.Inactive+s.renamed == 0 {
		return false
	}
	e := s.match(u, name)
	if e != nil && (e.inactive || e.source.Listed()) {
		return e.inactive
	}
	return s.successor(u.MRI) != nil || name != "" && s.successor(foldedMRI(u, name)) != nil
}

// successor returns the entry that has mri as a former id, or nil.
func (s *Snapshot) successor(mri string) (found *entry) {
	if s.renamed == 0 {
		return nil
	}
	for e := range lookup(s.keys, newKey(fieldFormer, mri)) {
		if found == nil || found.inactive && !e.inactive {
			found = e
		}
	}
	return found
}

// Successor returns the present id of the person who has had the id u. Such an id is retired. Successor reports false
// for any other id, and once a source lists u itself.
func (s *Snapshot) Successor(u presence.UserID) (presence.UserID, bool) {
	if e := s.successor(u.MRI); e != nil && u.Tenant == s.tenant && s.user(u).listed == nil {
		return s.id(e.mri()), true
	}
	return presence.UserID{}, false
}

// SignsInAs returns the user as whom a token signs in. That is u, unless its name has changed hands, or its entry has moved to
// another spelling of the name. name is the text from which u derives, or "".
func (s *Snapshot) SignsInAs(u presence.UserID, name string) presence.UserID {
	if current, changed := s.tenureFor(u, name); changed {
		return s.id(current.mri)
	}
	if to, retired := s.Successor(u); retired && name != "" && s.successor(u.MRI).folded() == foldedMRI(u, name) {
		return to
	}
	return u
}

// Gone reports whether the user is deactivated or retired, or has lost the name to somebody else. The id of a leaver's name in
// lower case is gone too, because the person may have used it before a source listed them.
func (s *Snapshot) Gone(u presence.UserID) bool {
	if _, retired := s.Successor(u); retired || s.Deactivated(u) || s.Holder(u, "") != u {
		return true
	}
	if s.counts.Inactive == 0 || u.Tenant != s.tenant {
		return false
	}
	own := s.user(u)
	e := s.bestSpelling(own, u.MRI)
	return own.listed == nil && e != nil && e.inactive
}

// Vacant reports whether a source has deleted the person whose id u derives from a name. The next holder of
// that name gets the same id if nothing tells the two apart.
func (s *Snapshot) Vacant(u presence.UserID) bool {
	own := s.user(u)
	if own.listed != nil || own.claimed == nil || !own.claimed.isLockOut() || s.Holder(u, "") != u {
		return false
	}
	id, ok := presence.OrgID(u.MRI)
	return ok && presence.IsNameGUID(id)
}

// VacantIDs yields all ids for which Vacant is true.
func (s *Snapshot) VacantIDs(yield func(presence.UserID) bool) {
	if s.counts.Inactive == 0 {
		return
	}
	for u := range s.users.All() {
		if u.listed == nil && s.Vacant(s.id(u.mri)) && !yield(s.id(u.mri)) {
			return
		}
	}
}

// OtherSpellings returns the ids under which the user u may have stored data before a source listed them: that of the
// name in lower case, and that of typed if it is the same name.
func (s *Snapshot) OtherSpellings(u presence.UserID, typed string) (ids []presence.UserID) {
	own := s.user(u)
	if own.shown() == nil || !s.inAnyCase(own.shown()) || s.tenures.changedHands(own.shown().folded()) {
		return nil
	}
	folded := own.shown().folded()
	ids = append(ids, s.id(folded))
	if as, err := presence.NamedUser(s.tenant, typed); err == nil && as.MRI != folded && foldedMRI(as, typed) == folded {
		ids = append(ids, as)
	}
	return slices.DeleteFunc(ids, func(id presence.UserID) bool { return id == u || s.user(id).listed != nil })
}

// HasRenamed reports whether anybody has a former id.
func (s *Snapshot) HasRenamed() bool { return s.renamed > 0 }

// RetiredIDs returns the retired ids whose Successor is u.
func (s *Snapshot) RetiredIDs(u presence.UserID) (ids []presence.UserID) {
	if own := s.user(u); own.shown() != nil {
		for _, mri := range own.shown().list(partFormer) {
			if to, _ := s.Successor(s.id(mri)); to == u {
				ids = append(ids, s.id(mri))
			}
		}
	}
	return ids
}

// Retired yields all retired ids.
func (s *Snapshot) Retired(yield func(presence.UserID) bool) {
	if s.renamed == 0 {
		return
	}
	for e := range s.names.all() {
		if e.part(partFormer) == "" {
			continue
		}
		for _, u := range s.RetiredIDs(s.id(e.mri())) {
			if !yield(u) {
				return
			}
		}
	}
}

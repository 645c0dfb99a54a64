package serve

import (
	"errors"
	"fmt"
)

// dangerOfBlank says what the node would become if a setting that was left empty had its default. It is
// empty if the default is harmless. mode decides about the issuer.
func (s *Flags) dangerOfBlank(name string) string {
	switch {
	case name == "data":
		return "the node would use the store in ./data"
	case name == "join" && s.Expect < 2 && !(s.wanted() && s.wasMember()):
		return "the node would serve alone"
	case name == "gossip-listen" && !s.wanted():
		return "the node would be part of no cluster"
	case name == "admin-token-file" && s.AdminListen != "" && !loopback(s.AdminListen):
		return "everybody who reaches the admin listener could take a backup"
	}
	return ""
}

// checkBlanks refuses the empty settings that would change what the node is.
func (s *Flags) checkBlanks() error {
	var all []error
	for _, one := range s.settings {
		if danger := s.dangerOfBlank(one.Name); one.Blank != "" && danger != "" {
			all = append(all, fmt.Errorf("%s: %s is empty, so %s: give it a value, or remove it", one.Blank, one.Name, danger))
		}
	}
	if s.Data == "" {
		all = append(all, errors.New("--data is empty: name the directory of the store"))
	}
	if s.Listen == "" {
		all = append(all, errors.New("--listen is empty: write host:port, as 127.0.0.1:8080"))
	}
	return errors.Join(all...)
}

// blankWarnings name the other empty settings, which are often a template's missing values.
func (s *Flags) blankWarnings() (warnings []string) {
	for _, one := range s.settings {
		if one.Blank != "" && s.dangerOfBlank(one.Name) == "" {
			warnings = append(warnings, fmt.Sprintf("%s: %s is empty and counts as not set: give it a value, or remove it", one.Blank, one.Name))
		}
		if one.Passed != "" {
			warnings = append(warnings, fmt.Sprintf("%s: %s is empty and counts as not set, so %s applies: give it a value, or remove it", one.Passed, one.Name, one.Source))
		}
	}
	return warnings
}

package sip

import (
	"fmt"
	"strings"

	"rollcall/internal/lazy"
)

// The largest numbers of digits in an extension that stands alone, and in a whole telephone number (E.164).
const (
	maxShortDigits = 6
	maxDigits      = 15
)

var (
	// markedExtension matches "+1 212 555 0100 x201", "ext. 201" and "tel:+12125550100;ext=201".
	markedExtension = lazy.Regexp(`(?i)^(.*[^\pL]|)(?:x|ext|extn|extension|dw|durchwahl|poste)[.:= ]*(\d{1,15})\D*$`)
	sipAddress      = lazy.Regexp(`(?i)^sips?:([\w.+*-]{1,64})(?:@.*)?$`)
	// numberSeparator matches what stands between two numbers. A slash is left out, because it often follows an area code.
	numberSeparator = lazy.Regexp(`(?i)[,;|]| or | oder `)
	// extensionJoint matches a separator before a marked extension, as in "555 0100, ext. 201".
	extensionJoint = lazy.Regexp(`(?i)[,;] *(x|ext|dw|durchwahl|poste)`)
	prefixSyntax   = lazy.Regexp(`^(?:\+|00)[1-9][\d ()./-]*(?:= *(\+?\d*))?$`)
	// countryCode matches the country code at the start of an international number. Codes that are not listed have three digits.
	countryCode = lazy.Regexp(`^(?:[17]|2[07]|3[0-469]|4[013-9]|5[1-8]|6[0-6]|8[1246]|9[0-58]|\d{0,3})`)
)

// number is a telephone number without punctuation.
type number struct {
	country  string // empty if the number was written in its national form
	national string // without leading zeros
}

func parseNumber(text string) number {
	digits := digitsOf(strings.ReplaceAll(text, "(0)", ""))
	first := strings.IndexAny(text, "+0123456789")
	var n number
	if first >= 0 && text[first] == '+' || strings.HasPrefix(digits, "00") {
		digits = strings.TrimLeft(digits, "0")
		n.country = countryCode().FindString(digits)
	}
	n.national = strings.TrimLeft(digits[len(n.country):], "0")
	return n
}

func digitsOf(text string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, text)
}

// prefix is the start of the numbers that belong to the telephone system.
type prefix struct {
	number
	replacement string // stands before the remaining digits in the extension
}

func parsePrefix(text string) (prefix, error) {
	m := prefixSyntax().FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return prefix{}, fmt.Errorf(`%q is not the start of an international number, such as "+49 30 123456" or "+49 40 98765 = 7"`, text)
	}
	start, _, _ := strings.Cut(text, "=")
	return prefix{parseNumber(start), m[1]}, nil
}

// cut returns the digits of n that follow the prefix, and reports whether n begins with it.
func (p prefix) cut(n number) (string, bool) {
	if n.country != "" && n.country != p.country {
		return "", false
	}
	if p.country == "1" {
		n.national = strings.TrimPrefix(n.national, "1") // North Americans write 1-212-555-0100
	}
	return strings.CutPrefix(n.national, p.national)
}

// numberPlan derives extensions from the phone numbers of a directory.
type numberPlan []prefix

// extension returns the extension in a directory's phone field, or "" if there is none. If the field has several
// numbers, the first one that has an extension is used.
func (plan numberPlan) extension(phone string) string {
	for _, text := range numberSeparator().Split(extensionJoint().ReplaceAllString(phone, " $1"), -1) {
		if extension := plan.extensionOfNumber(strings.TrimSpace(text)); extension != "" {
			return extension
		}
	}
	return ""
}

func (plan numberPlan) extensionOfNumber(text string) string {
	if m := sipAddress().FindStringSubmatch(text); m != nil {
		return m[1]
	}
	if m := markedExtension().FindStringSubmatch(text); m != nil {
		if len(plan) == 0 || digitsOf(m[1]) == "" {
			return m[2]
		}
		// The number before the extension must be one of this telephone system's. It could be another office's, whose
		// extensions mean something else.
		if p, _, ours := plan.match(parseNumber(m[1])); ours {
			return p.replacement + m[2]
		}
		return ""
	}
	if digits := digitsOf(text); len(digits) <= maxShortDigits && !strings.Contains(text, "+") {
		return digits
	}
	if p, rest, ok := plan.match(parseNumber(text)); ok && rest != "" && len(rest) <= maxDigits {
		return p.replacement + rest
	}
	return ""
}

// match returns the longest prefix of n, and the digits after it.
func (plan numberPlan) match(n number) (best prefix, rest string, found bool) {
	for _, p := range plan {
		if after, ok := p.cut(n); ok && (!found || len(after) < len(rest)) {
			best, rest, found = p, after, true
		}
	}
	return best, rest, found
}

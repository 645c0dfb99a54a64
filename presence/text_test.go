package presence

import (
	"errors"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

// manyLines has every kind of line ending, and the tab that separates a spreadsheet's cells.
const manyLines = "back at 3\nor\r\nat 4\tor\v5\f6\u00857\u20288\u2029"

func TestCheckNote(t *testing.T) {
	for _, s := range []string{
		"", "back at 5", "Grüße 👩‍💻 שלום", strings.Repeat("x", 280), strings.Repeat("😀", 280),
		manyLines, " \u00a0\ufeff ", strings.Repeat("\r\n", 140), "u\u0308",
	} {
		if err := CheckNote(s); err != nil {
			t.Errorf("%q: %v", s, err)
		}
	}
	for name, c := range map[string]struct{ text, says string }{
		"281 characters": {strings.Repeat("x", 281), "281 characters, at most 280"},
		"281 wide ones":  {strings.Repeat("😀", 281), "281 characters"},
		"invalid UTF-8":  {"a\xff", "not UTF-8"},
		"cut UTF-8":      {"😀"[:3], "not UTF-8"},
		"surrogate":      {"\xed\xa0\x80", "not UTF-8"},
		"NUL":            {"é\x00", "character 2 is U+0000"},
		"delete":         {"a\x7f", "U+007F"},
		"C1 control":     {"a\u0090", "U+0090"},
		"override":       {"a\u202eb", "character 2 is U+202E"},
		"embedding":      {"\u202a", "U+202A"},
		"isolate":        {"\u2066", "U+2066"},
		"end of isolate": {"\u2069", "U+2069"},
		"escape":         {"\x1b[2J", "U+001B"},
		"for programs":   {"a\ufdd6", "U+FDD6"},
	} {
		if err := CheckNote(c.text); !errors.Is(err, ErrNote) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %s", name, err, c.says)
		} else if len(c.text) > 2 && strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: the error repeats the note", name)
		}
	}
}

func TestPlaces(t *testing.T) {
	for _, s := range []string{"hq-3", strings.Repeat("é", 64), " room\u00a04 ", "\ufeff"} {
		if err := checkPlace(s); err != nil {
			t.Errorf("%q: %v", s, err)
		}
	}
	for s, says := range map[string]string{
		strings.Repeat("x", 129): "placeId: has 129 bytes, at most 128", "ab\r\n": "placeId: character 3 is a line break",
		"a\x07": "placeId: character 2 is U+0007",
	} {
		if err := checkPlace(s); !errors.Is(err, ErrValue) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %s", s, err, says)
		}
	}
}

// firstNote and firstReply are release 0.1.0's checks of texts from other nodes. That release refuses a whole
// message if one text fails them.
func firstNote(s string) bool {
	return utf8.RuneCountInString(s) <= 280 && len(s) <= 1120 && utf8.ValidString(s) && strings.IndexFunc(s, firstUnsafe) < 0
}

func firstReply(s string) bool {
	return len(s) <= 1120 && utf8.ValidString(s) &&
		strings.IndexFunc(s, func(c rune) bool { return firstUnsafe(c) && !strings.ContainsRune("\n\r\t", c) }) < 0
}

func firstUnsafe(c rune) bool {
	return unicode.IsControl(c) || c == 0x2028 || c == 0x2029 || c >= 0x202a && c <= 0x202e || c >= 0x2066 && c <= 0x2069
}

// FuzzText checks that valid text survives escaping, and that release 0.1.0 accepts the escaped form.
func FuzzText(f *testing.F) {
	for _, s := range []string{
		manyLines, "a\u202eb", "a\xff", "😀", strings.Repeat("x", 281), strings.Repeat("\n", 280), strings.Repeat("\v", 1120), "\ufdd0",
		strings.Repeat("a\n", 560),
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if w := WrittenNote(s); CheckNote(s) == nil && (!firstNote(w) || ReadNote(w) != s) {
			t.Errorf("note %q is written %q and comes back as %q", s, w, ReadNote(w))
		}
		if w := WrittenReply(s); CheckReply(s) == nil && (!firstReply(w) || ReadReply(w) != s) {
			t.Errorf("reply %q is written %q and comes back as %q", s, w, ReadReply(w))
		}
		if firstNote(s) && !strings.ContainsAny(s, noteBreaks.reserved) && CheckNote(s) != nil || firstReply(s) && !strings.ContainsAny(s, replyBreaks.reserved) && CheckReply(s) != nil {
			t.Errorf("%q was legal", s)
		}
	})
}

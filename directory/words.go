package directory

import (
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// plainLetters maps letters that Unicode does not decompose into a base letter and an accent to their plain spelling.
var plainLetters = strings.NewReplacer(
	"ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ð", "d", "þ", "th", "ħ", "h", "ı", "i", "ς", "σ", "’", "'", "ʼ", "'",
)

// accents are the combining marks that searches ignore. The marks of other scripts, such as Devanagari's vowels, count
// as letters.
var accents = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x00ad, Hi: 0x00ad, Stride: 1}, // soft hyphen
	{Lo: 0x0300, Hi: 0x036f, Stride: 1}, // Latin, Greek and Cyrillic
	{Lo: 0x0591, Hi: 0x05bd, Stride: 1}, // Hebrew
	{Lo: 0x05c1, Hi: 0x05c2, Stride: 1},
	{Lo: 0x064b, Hi: 0x065f, Stride: 1}, // Arabic
}}

// Fold returns text in lower case and without accents.
func Fold(text string) string {
	if isASCII(text) {
		return strings.ToLower(text)
	}
	if folded, _, ok := appendFolded(make([]byte, 0, 64), text, false); ok {
		return string(folded)
	}
	return foldAny(text)
}

// appendFolded appends Fold(text), with digraphs if spell is set, and counts the characters outside ASCII. It reports
// false if text has a character whose folded form may depend on its neighbours.
func appendFolded(b []byte, text string, spell bool) (_ []byte, wide int, ok bool) {
	for _, r := range text {
		if r < utf8.RuneSelf {
			b = append(b, lowerASCII(byte(r)))
			continue
		}
		wide++
		switch letters := foldedLetters(); {
		case spell && digraph(r) != "":
			b = append(b, digraph(r)...)
		case int(r) < len(letters) && letters[r] != "":
			b = append(b, letters[r]...)
		case unicode.Is(unfolded, r):
			b = utf8.AppendRune(b, r)
		default:
			return b, wide, false
		}
	}
	return b, wide, true
}

func lowerASCII(letter byte) byte {
	if letter-'A' <= 'Z'-'A' {
		return letter + 'a' - 'A'
	}
	return letter
}

// foldedLetters holds the folded form of each character up to the quotation marks, or "" if it combines with others.
var foldedLetters = sync.OnceValue(func() []string {
	letters := make([]string, 0x2020)
	for r := range rune(len(letters)) {
		if !unicode.In(r, unicode.M, unicode.Hangul) {
			letters[r] = foldAny(string(r))
		}
	}
	return letters
})

// unfolded are the common characters of East Asia, which are their own folded form.
var unfolded = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x3041, Hi: 0x3096, Stride: 1}, // Hiragana
	{Lo: 0x30a1, Hi: 0x30fc, Stride: 1}, // Katakana
	{Lo: 0x4e00, Hi: 0x9fff, Stride: 1}, // Han
	{Lo: 0xac00, Hi: 0xd7a3, Stride: 1}, // Hangul
}}

func foldAny(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.Is(accents, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(text))
	return norm.NFC.String(plainLetters.Replace(text))
}

// digraph returns the pair of letters that German and the Nordic languages write in place of r, or "".
func digraph(r rune) string {
	switch r {
	case 'ä', 'Ä':
		return "ae"
	case 'ö', 'Ö', 'ø', 'Ø':
		return "oe"
	case 'ü', 'Ü':
		return "ue"
	case 'å', 'Å':
		return "aa"
	}
	return ""
}

// spelledOut returns text with digraphs in place of letters such as ü. It reports false if text has no such letter.
func spelledOut(text string) (string, bool) {
	if isASCII(text) {
		return "", false
	}
	text = norm.NFC.String(strings.ToLower(text))
	spelled := make([]byte, 0, 64)
	for _, r := range text {
		if pair := digraph(r); pair != "" {
			spelled = append(spelled, pair...)
		} else {
			spelled = utf8.AppendRune(spelled, r)
		}
	}
	return string(spelled), string(spelled) != text
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// unspaced are the scripts that put no space between the parts of a name. Each of their characters is a word.
var unspaced = []*unicode.RangeTable{unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai, unicode.Lao, unicode.Khmer}

func isUnspaced(r rune) bool { return r >= utf8.RuneSelf && unicode.In(r, unspaced...) }

func inWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }

// split appends the words of folded text to list.
func split(list []string, text string) []string {
	start := 0
	cut := func(end, next int) {
		if end > start {
			list = append(list, text[start:end])
		}
		start = next
	}
	for i, r := range text {
		switch {
		case !inWord(r):
			_, size := utf8.DecodeRuneInString(text[i:])
			cut(i, i+size)
		case isUnspaced(r):
			end := i + utf8.RuneLen(r)
			cut(i, i)
			cut(end, end)
		}
	}
	cut(len(text), len(text))
	return list
}

// Words returns the words of a text as searches compare them: in lower case and without accents.
func Words(text string) []string { return split(nil, Fold(text)) }

// maxWords bounds the searchable text of an entry, in bytes. Folding can make a text many times longer.
const maxWords = 4 << 10

// searchText returns the words of a name and of other fields, each after a space. The first nameSize bytes are the
// words of the name, by which entries are sorted.
func searchText(name string, others ...string) (text string, nameSize int) {
	var b strings.Builder
	folded := Fold(name)
	words := split(make([]string, 0, 32), folded)
	named := len(words)
	words = split(words, strings.ReplaceAll(folded, "'", "")) // "obrien" finds O'Brien
	words = splitSpelledOut(words, name)
	for _, field := range others {
		words = splitSpelledOut(split(words, Fold(field)), field)
	}
	size := 0
	for _, w := range words {
		size += 1 + len(w)
	}
	b.Grow(min(size, maxWords))
	for i, w := range words {
		if b.Len()+len(w) < maxWords && (i < named || !slices.Contains(words[:i], w)) {
			b.WriteByte(' ')
			b.WriteString(w)
		}
		if i < named {
			nameSize = b.Len()
		}
	}
	return b.String(), nameSize
}

// splitSpelledOut appends the second spelling of the words of a text, if they have one, so that "mueller" finds Müller.
func splitSpelledOut(list []string, text string) []string {
	if spelled, ok := spelledOut(text); ok {
		return split(list, Fold(spelled))
	}
	return list
}

// Search is a parsed search text, as in Query.Text.
type Search struct {
	patterns []pattern // the text as written, and with digraphs if that differs, so that "müller" finds Mueller
}

// pattern is one spelling of a search. The zero value matches everything.
type pattern struct {
	prefixes []string // each begins with a space
}

// maxPrefixes is the maximum number of distinct words in a search.
const maxPrefixes = 32

// ParseSearch returns an *Error if text exceeds the limits of a search.
func ParseSearch(text string) (*Search, error) {
	if len(text) > utf8.UTFMax*MaxText {
		return nil, refuse(ErrInvalid, "search", "has more than %d characters", MaxText)
	}
	prefixes := prefixesOf(text)
	if len(prefixes) > maxPrefixes {
		return nil, refuse(ErrInvalid, "search", "has more than %d words", maxPrefixes)
	}
	s := &Search{[]pattern{patternOf(prefixes)}}
	if spelled, ok := spelledOut(text); ok {
		s.patterns = append(s.patterns, patternOf(prefixesOf(spelled)))
	}
	return s, nil
}

// patternOf leaves out each of the sorted prefixes that another one implies.
func patternOf(prefixes []string) (p pattern) {
	for i, prefix := range prefixes {
		if i+1 == len(prefixes) || !strings.HasPrefix(prefixes[i+1], prefix) {
			p.prefixes = append(p.prefixes, prefix)
		}
	}
	return p
}

// prefixesOf returns the distinct words of a search text, each after a space.
func prefixesOf(text string) []string {
	words := Words(text)
	if text = strings.TrimSpace(text); len(words) == 0 && text != "" {
		words = []string{"."} // matches nothing, whereas invalid UTF-8 in text could match the first byte of a word
	}
	for i, w := range words {
		words[i] = " " + w
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// matches reports whether the result of searchText matches p.
func (p *pattern) matches(words string, budget *Budget) bool {
	for i, prefix := range p.prefixes {
		steps := textSteps
		if i > 0 {
			steps *= 4 // entrySteps covers most of the first word
		}
		at := strings.Index(words, prefix)
		if at < 0 {
			budget.Spend(steps + len(words))
			return false
		}
		budget.Spend(steps + at)
	}
	return true
}

package native

import (
	"testing"

	"rollcall/test/testkit"
)

func TestAReadsItemIsWrittenAsItsTagsSay(t *testing.T) {
	full, items := testkit.VaryFields(readItem{})
	items["full"] = full
	items["zero"] = readItem{}
	for name, it := range items {
		if got, want := string(it.appendJSON(nil)), string(plain(it)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

func TestALineOfTheFeedIsWrittenAsItsTagsSay(t *testing.T) {
	full, lines := testkit.VaryFields(changeLine{})
	lines["full"] = full
	lines["zero"] = changeLine{}
	for name, line := range lines {
		if got, want := string(line.appendJSON(nil)), string(plain(line)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

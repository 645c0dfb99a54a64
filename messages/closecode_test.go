package messages

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// The manual must describe the client's reaction to each code.
func TestCloseCodesMatchTheManual(t *testing.T) {
	b, err := os.ReadFile("../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(b), "### Close codes")
	table, _, _ = strings.Cut(table, "\n#")
	means := map[Reconnect]string{
		ReconnectLater: `with back-off$`, ReconnectNever: `^(-|no)$`, ReconnectFixed: `^after a fix$`,
		ReconnectToken: `^with a new token(, and at the same node .*)?$`, ReconnectWait: "^" + strconv.Itoa(int(CloseWait.Seconds())) + " s$",
	}
	written := map[uint16]bool{}
	for _, row := range regexp.MustCompile(`(?m)^\| ([\d, ]+) \|.*\| (.*?) \|$`).FindAllStringSubmatch(table, -1) {
		for code := range strings.SplitSeq(row[1], ", ") {
			n, err := strconv.ParseUint(code, 10, 16)
			if err != nil {
				t.Fatal(err)
			}
			is, ok := CloseCodes[uint16(n)]
			written[uint16(n)] = true
			if !ok || !regexp.MustCompile(means[is.Reconnect]).MatchString(row[2]) {
				t.Errorf("%d: the manual says %q, clients do %q", n, row[2], means[is.Reconnect])
			}
		}
	}
	for code := range CloseCodes {
		if !written[code] {
			t.Errorf("%d is not in the manual", code)
		}
	}
}

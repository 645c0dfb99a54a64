package csvfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"rollcall/directory"
	"rollcall/internal/lazy"
)

// status is what the status columns of a row say. Of several, the greatest counts.
type status uint8

const (
	unstated status = iota // the row says nothing about the person's state
	unclear                // a word that is not understood
	absent                 // employed, but some employers block the account during a leave
	working
	terminated // the employment ends, and a date may say when
	inactive   // which HR systems say both before and after an employment
	blocked    // the account is closed, whatever the dates say
)

// deactivates reports whether the status keeps a person out if no date explains it.
func (s status) deactivates() bool { return s >= terminated }

// employs reports whether the status may mean that the person works here.
func (s status) employs() bool { return s != unstated && !s.deactivates() }

var (
	yesWords = strings.Fields("true yes y 1 x wahr ja j")
	noWords  = strings.Fields("false no n 0 falsch nein")

	statusWords = wordsOf(map[status]string{
		// Okta's staged and locked-out users cannot sign in there yet.
		unstated: "staged locked_out onboarding preboarding hired pre_hire prehire future_hire pending not_started",
		absent: "leave on_leave leave_of_absence loa paid_leave unpaid_leave leave_with_pay parental_leave maternity_leave garden_leave furlough " +
			"furloughed sabbatical notice on_notice notice_period offboarding beurlaubt abwesend auszeit elternzeit mutterschutz ruhend gekundigt",
		working: "active enabled aktiv aktiviert employed current rehired probation provisioned recovery password_expired pending_user_action " +
			"password_reset member admin owner primary_owner", // the last are Slack's
		terminated: "terminated resigned retired dismissed separated offboarded left leaver former former_employee ex_employee " +
			"ausgeschieden ausgetreten entlassen ehemalig",
		inactive: "inactive inaktiv",
		blocked: "disabled suspended archived blocked deactivated deprovisioned deleted expired deceased " +
			"deaktiviert gesperrt archiviert verstorben",
	})

	oneWord = strings.NewReplacer(" ", "_", "-", "_")
	// statusCode matches the letter that payroll systems put before a status, as in "T - Terminated".
	statusCode = lazy.Regexp(`^[A-Z] - `)
)

func wordsOf(lists map[status]string) map[string]status {
	words := map[string]status{}
	for s, list := range lists {
		for word := range strings.FieldsSeq(list) {
			words[word] = s
		}
	}
	return words
}

func statusWord(value string) string {
	if strings.Contains(value, " - ") {
		value = statusCode().ReplaceAllString(value, "")
	}
	return oneWord.Replace(directory.Fold(value))
}

// readStatus reads a value of the field active or inactive.
func readStatus(field, headerKey, value string) (status, error) {
	const accountDisabled = 2 // a bit of userAccountControl
	if headerKey == headerControl {
		if flags, err := strconv.ParseUint(value, 10, 32); err == nil {
			return switched(flags&accountDisabled == 0), nil
		}
	}
	word := statusWord(value)
	switch s, known := statusWords[word]; {
	case known || value == "":
		return s, nil
	case slices.Contains(yesWords, word):
		return switched(field == fieldActive), nil
	case slices.Contains(noWords, word):
		return switched(field == fieldInactive), nil
	}
	return unclear, fmt.Errorf("%.32q is not yes, no, active or inactive: correct it, or leave the column out with --column %s=", value, field)
}

func switched(on bool) status {
	if on {
		return working
	}
	return blocked
}

// readEmployment reads a value of the field employment, which may also be a kind of contract such as Full-time.
func (c *columns) readEmployment(value string) status {
	s := statusWords[statusWord(value)]
	if s == working && (c.has(fieldActive) || c.has(fieldInactive)) {
		return absent // only the column of the account lets somebody in
	}
	return s
}

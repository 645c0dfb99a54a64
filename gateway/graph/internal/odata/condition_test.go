package odata

import (
	"fmt"
	"testing"
)

func TestAndBindsMoreTightlyThanOr(t *testing.T) {
	c, err := ParseFilter("a eq 'x' or b ne null AND not startswith(c,'y')")
	equals := func(property, value string) Condition { return Condition{Equals, property, []string{value}, nil} }
	not := func(c Condition) Condition { return Condition{Operator: Not, Operands: []Condition{c}} }
	want := Condition{Operator: Or, Operands: []Condition{
		equals("a", "x"), {Operator: And, Operands: []Condition{not(equals("b", "")), not(Condition{StartsWith, "c", []string{"y"}, nil})}},
	}}
	if err != nil || fmt.Sprint(c) != fmt.Sprint(want) {
		t.Errorf("got %v, %v\nwant %v", c, err, want)
	}
}

// FuzzConditions checks that an accepted condition is within the limits, and that each comparison has a value.
func FuzzConditions(f *testing.F) {
	for _, seed := range []string{
		"id in ('a','b') or not(startswith(mail,'o''n') and x/any(c:c eq true))", `"displayName:a\"b" OR ("mail:c" AND "d")`, "x/any(", "not not", `"\`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var comparisons func(Condition) int
		comparisons = func(c Condition) (n int) {
			if c.Operator > Not {
				if len(c.Values) == 0 {
					t.Errorf("%v has no value", c)
				}
				return 1
			}
			if len(c.Operands) == 0 {
				t.Errorf("%v has no operand", c)
			}
			for _, operand := range c.Operands {
				n += comparisons(operand)
			}
			return n
		}
		for _, parse := range []func(string) (Condition, error){ParseFilter, ParseSearch} {
			if c, err := parse(text); err == nil && comparisons(c) > maxComparisons {
				t.Errorf("%q has too many comparisons", text)
			}
		}
	})
}

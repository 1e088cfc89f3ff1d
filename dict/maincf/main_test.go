package maincf

import (
	"slices"
	"strings"
	"sync"
	"testing"
)

// mainCases are texts of main.cf, with what Postfix makes of them.
var mainCases = map[string]struct {
	text   string
	want   []string // as "postconf -n" prints it
	faults []int    // line numbers
	orphan int
}{
	"empty file": {},
	"white space around the equals sign": {
		text: "biff=no\nmyorigin\t=\t a  b \nrelayhost =\n",
		want: []string{"biff = no", "myorigin = a b", "relayhost ="},
	},
	"no final newline": {
		text: "biff = no",
		want: []string{"biff = no"},
	},
	"Windows line endings": {
		text: "myorigin = a\r\n\r\n b\r\nrelayhost =\r\n",
		want: []string{"myorigin = a b", "relayhost ="},
	},
	"a carriage return alone ends no line": {
		text: "myorigin = a\rbiff = no\r",
		want: []string{"myorigin = a biff = no"},
	},
	"with carriage returns alone, a comment hides the whole file": {
		text: "# comment\rbiff = no\r",
	},
	"continuation past comments and empty lines": {
		text: "myorigin = a,\n# one\n\n  # two\n \t\n\tb\n\fc\n",
		want: []string{"myorigin = a, b c"},
	},
	"an indented assignment continues the value": {
		text: "myorigin = a\n#relayhost = b\n biff = no\n",
		want: []string{"myorigin = a biff = no"},
	},
	"the equals sign on the next line": {
		text: "biff\n = no\n",
		want: []string{"biff = no"},
	},
	"no quotes, escapes or comments in a value": {
		text: "myorigin = \"a\" # b=c \\\nbiff = no\n",
		want: []string{"biff = no", `myorigin = "a" # b=c \`},
	},
	"references stay unexpanded": {
		text: "relayhost = $myorigin ${biff?{a}:{b}}\n",
		want: []string{"relayhost = $myorigin ${biff?{a}:{b}}"},
	},
	"a no-break space is part of a word": {
		text: "myorigin = a\u00a0b\u00a0\n",
		want: []string{"myorigin = a\u00a0b\u00a0"},
	},
	"the last assignment counts": {
		text: "biff = yes\nbiff = no\n",
		want: []string{"biff = no"},
	},
	"an indented start is ignored": {
		text:   "# comment\n myorigin = a\n relayhost = b\nbiff = no\n",
		want:   []string{"biff = no"},
		orphan: 2,
	},
	"a continuation without indentation": {
		text:   "myorigin = a,\nb\nbiff = no\n",
		want:   []string{"biff = no", "myorigin = a,"},
		faults: []int{2},
	},
	"two words as a name": {
		text:   "\nmy\n origin = a\n",
		faults: []int{2},
	},
	"no name": {
		text:   "= a\n",
		faults: []int{1},
	},
	"a byte order mark before a comment": {
		text:   "\ufeff# comment\n",
		faults: []int{1},
	},
}

// inEffect returns the assignments that count, as "postconf -n" prints them.
func inEffect(main Main) []string {
	var lines []string
	for _, assignment := range main.Assignments {
		last, _ := main.Find(assignment.Name)
		lines = append(lines, strings.TrimSuffix(last.Name+" = "+last.Value, " "))
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func TestParseMain(t *testing.T) {
	for name, test := range mainCases {
		main := ParseMain("main.cf", test.text)
		if got := inEffect(main); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if got := linesOf(main.Faults); !slices.Equal(got, test.faults) {
			t.Errorf("%s: faults in lines %v, want %v", name, got, test.faults)
		}
		if main.Orphan != test.orphan {
			t.Errorf("%s: ignored line %d, want %d", name, main.Orphan, test.orphan)
		}
	}
}

// TestParseMain_Postconf ensures that the expected results are those of postconf(1).
func TestParseMain_Postconf(t *testing.T) {
	postconfDefaults(t)
	var runs sync.WaitGroup
	defer runs.Wait()
	for name, test := range mainCases {
		dir := configDir(t, test.text, "")
		runs.Go(func() {
			got, err := postconf(dir, "-n")
			if (err != nil) != (len(test.faults) > 0) {
				t.Errorf("%s: postconf returns the error %v, want faults in lines %v", name, err, test.faults)
			}
			if err == nil && !slices.Equal(got, test.want) {
				t.Errorf("%s: postconf says %q, want %q", name, got, test.want)
			}
		})
	}
}

// TestParseMain_Positions ensures that an editor can replace a word and leave every other byte as it is.
func TestParseMain_Positions(t *testing.T) {
	const text = "# bücher\r\nbiff = no\r\nmynetworks=::1,\r\n  # the office\r\n\t10.0.0.1 \r\n"
	assignment, _ := ParseMain("main.cf", text).Find("mynetworks")
	if assignment.File != "main.cf" || assignment.Line != 3 {
		t.Errorf("found at %s:%d, want main.cf:3", assignment.File, assignment.Line)
	}
	if got := assignment.ValueWords.In(text); !slices.Equal(got, []string{"::1,", "10.0.0.1"}) {
		t.Errorf("the words of the value are %q", got)
	}
	extent := assignment.Words.Extent()
	if got := text[extent.From:assignment.ValueFrom]; got != "mynetworks=" {
		t.Errorf("%q precedes the value", got)
	}
	if got := text[extent.To:]; got != " \r\n" {
		t.Errorf("%q follows the assignment", got)
	}
}

// TestParseMain_Fault ensures that an error names the place and an invisible cause, but not the text, which may be a password.
func TestParseMain_Fault(t *testing.T) {
	for text, want := range map[string]string{
		"biff = no\nsecret\n":       "main.cf:2: expected",
		"biff = no\n\u00a0secret\n": "no-break space",
	} {
		faults := ParseMain("main.cf", text).Faults
		if len(faults) != 1 || !strings.Contains(faults[0].Error(), want) || strings.Contains(faults[0].Error(), "secret") {
			t.Errorf("%q: got %q, want one error with %q", text, faults, want)
		}
	}
}

// FuzzParseMain ensures that any text can be parsed, and that an assignment is what stands at its position.
func FuzzParseMain(f *testing.F) {
	for _, test := range mainCases {
		f.Add(test.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, assignment := range ParseMain("main.cf", text).Assignments {
			if got := strings.Join(assignment.ValueWords.In(text), " "); got != assignment.Value {
				t.Errorf("%q stands at the position of the value %q", got, assignment.Value)
			}
			if text[assignment.ValueFrom-1] != '=' {
				t.Errorf("no equals sign precedes the value %q", assignment.Value)
			}
		}
	})
}

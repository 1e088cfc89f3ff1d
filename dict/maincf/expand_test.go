package maincf

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// parameters are those to which the expressions refer.
var parameters = map[string]string{
	"a":      "A",
	"empty":  "",
	"hollow": "$empty",
	"dollar": "$$a",
	"nested": "${a?<$a>}",
	"ring":   "x$ring",
	"broken": "${a",
}

const refused = "REFUSED"

// expressions have the results of Postfix.
var expressions = map[string]string{
	"$a-${a}-$(a)-${ a }-$$a-$none.":                "A-A-A-A-$a-.",
	"$dollar $nested":                               "$a <A>",
	"${a?x:y}|${empty?x}|${none?x}":                 "x:y||",
	"${a:x}|${empty:x?y}|${none:{$a}}":              "|x?y|A",
	"${hollow?set}${hollow:empty}":                  "set",
	"${a?{x}:{y}}${empty ? {x} : {y} }$(a?{x}:{y})": "xyx",
	"<${a? x}><${a?{ x }}><${empty?{x} : y }>":      "< x>< x >< y >",
	"${a?{${empty?{x}:{inline:{y=z}}}}}":            "inline:{y=z}",
	"${empty?{$}:{fine}}":                           "fine",
	"${{$a}=={A}}|${{a}=={b}}|${{a}!={a}:no}":       "true||no",
	"${{ a } == {a} ? {y} : {n}}":                   "n",
	"${{010} == {10} ? {y} : {n}}":                  "y",
	"${{9} < {10}?y}${{9a} < {10}:n}${{} < {0}?y}":  "yny",
	"${{2}<={2}?y}${{2}>={3}:n}${{b}>{a}?y}":        "yny",
	"${{3.6} < {3.10}:n}${{3.6} <level {3.10}?y}":   "ny",
	"${{3} ==level {3.0.0}?y}${{2} !=level {2}:n}":  "yn",
	"${{3.6} <=level{3.6}?y}${{3} >=level {3.6}:n}": "yn",
	"${{9999} >level {3.6}?y}":                      "y",
	"${{3.6.1} >level {3.6} ? {y} : {n}}":           "y",
	"a$":                                            refused,
	"${}":                                           refused,
	"${a":                                           refused,
	"${a-b}":                                        refused,
	"${a?{x}y}":                                     refused,
	"${a:{x}y}":                                     refused,
	"$(a?{x)":                                       refused,
	"${{a} = {a}}":                                  refused,
	"${{a} == a}":                                   refused,
	"${{a} == {a} x}":                               refused,
	"${{99999999999999999999} < {1}}":               refused,
	"${{x} <level {3}}":                             refused,
	"${{3.} <level {3}}":                            refused,
	"${{3.6.1.1} <level {3}}":                       refused,
	"${no_such_function{a}}":                        refused,
	"$ring":                                         refused,
	"$broken":                                       refused,
}

// functions have the results of Postfix 3.11.
var functions = map[string]string{
	"${domain_to_ascii{ Bücher.Example }}":     "xn--bcher-kva.example",
	"${domain_to_ascii{$a.Example}}":           "A.Example",
	"${domain_to_utf8{xn--bcher-kva.Example}}": "bücher.example",
	"${domain_to_ascii{}}":                     refused,
	"${domain_to_ascii{a}?{x}}":                refused,
}

func lookupParameter(name string) (string, bool) {
	value, ok := parameters[name]
	return value, ok
}

func TestExpandValue(t *testing.T) {
	for _, cases := range []map[string]string{expressions, functions} {
		for text, want := range cases {
			got, err := ExpandValue(text, lookupParameter)
			if err != nil {
				got.Text = refused
			}
			if got.Text != want {
				t.Errorf("%s: got %q, %v; want %q", text, got.Text, err, want)
			}
		}
	}

	_, err := ExpandValue("$a ${a?$broken}", lookupParameter)
	located, ok := errors.AsType[*ValueError](err)
	if !ok || located.Name != "broken" {
		t.Errorf("the error does not name the faulty value: %v", err)
	}
}

// TestExpandValue_Postconf ensures that the expected results are those of postconf(1).
func TestExpandValue_Postconf(t *testing.T) {
	defaults := postconfDefaults(t)
	tables := []map[string]string{expressions}
	if strings.Contains(defaults, "domain_to_ascii") {
		tables = append(tables, functions)
	}

	dir := configDir(t, "", "")
	args := []string{"-c", dir, "-x", "-h"}
	for name, value := range parameters {
		args = append(args, "-o", name+"="+value)
	}

	// postconf sleeps for a second after each error.
	var runs sync.WaitGroup
	defer runs.Wait()
	for _, cases := range tables {
		for text, want := range cases {
			runs.Go(func() {
				out, err := exec.Command("postconf", slices.Concat(args, []string{"-o", "relayhost=" + text, "relayhost"})...).Output()
				got := strings.TrimSuffix(string(out), "\n")
				if err != nil {
					got = refused
				}
				if got != want {
					t.Errorf("%s: postconf says %q, want %q", text, got, want)
				}
			})
		}
	}
}

// TestExpandTemplate ensures that a value is not expanded again, and that a missing one is noticed.
func TestExpandTemplate(t *testing.T) {
	got, err := ExpandTemplate("$user${extension?+$extension}@$domain", map[string]string{"user": "$ann"})
	if err != nil || got.Text != "$ann@" || !slices.Equal(got.Undefined, []string{"domain"}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

package maincf

import (
	"errors"
	"slices"
	"testing"
)

// parametersOf returns what the service smtp/inet sees, on top of a few of Postfix's defaults.
func parametersOf(t *testing.T, mainText, masterText string) *Parameters {
	t.Helper()
	defaults, err := NewDefaults("/etc/$postfix", map[string]string{
		"virtual_alias_domains": "$virtual_alias_maps",
		"forward_path":          "$home/.forward",
	})
	if err != nil {
		t.Fatal(err)
	}
	service, _ := ParseMaster("master.cf", masterText).Find("smtp/inet")
	parameters, err := defaults.With(slices.Concat(ParseMain("main.cf", mainText).Assignments, service.Options))
	if err != nil {
		t.Fatal(err)
	}
	return parameters
}

// TestParameters_Expand ensures that an option overrides main.cf, also in the values and the defaults that refer to it.
func TestParameters_Expand(t *testing.T) {
	const mainText = "virtual_alias_maps = $type:$config_directory/virtual\ntype = hash\nmyhostname = mx.example.com\nspaced = a $none b\n"
	parameters := parametersOf(t, mainText, smtpd+" -o type=lmdb")
	for name, want := range map[string]string{
		"type":                  "lmdb",
		"virtual_alias_domains": "lmdb:/etc/$postfix/virtual",
		"mydomain":              "example.com",
		"forward_path":          "$home/.forward",
		"spaced":                "a b",
		"unknown":               "",
	} {
		got, err := parameters.Expand(name)
		if err != nil || got.Text != want {
			t.Errorf("%s: got %q, %v; want %q", name, got.Text, err, want)
		}
	}
}

// TestParameters_Expand_Fault ensures that an error names the line to correct, rather than the parameter that was asked for.
func TestParameters_Expand_Fault(t *testing.T) {
	parameters := parametersOf(t, "virtual_alias_maps = $maps\nmaps = ${open\nrelayhost = $host\n", "\n\n"+smtpd+"\n -o host=${")
	for name, want := range map[string]Error{
		"virtual_alias_domains": {File: "main.cf", Line: 2},
		"relayhost":             {File: "master.cf", Line: 3},
	} {
		_, err := parameters.Expand(name)
		got, isLocated := errors.AsType[*Error](err)
		if !isLocated || got.File != want.File || got.Line != want.Line {
			t.Errorf("%s: got %v, want an error in %s:%d", name, err, want.File, want.Line)
		}
	}
}

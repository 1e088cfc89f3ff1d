package dict

import (
	"errors"
	"strings"
	"testing"
)

// TestCheckNoRules ensures that rules read as keys are found, with the type that they are of, and that no table of fixed keys
// that Postfix could use is taken for rules.
func TestCheckNoRules(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{"/^Subject:/ HOLD\n/^List-Id: <a>/ WARN\n", "regexp or pcre"},
		{"/^a/i x\n!/\\./ y\n/(b|c)$/ z\n", "regexp or pcre"},
		{"/^a/ x\nif /^b/\n/^b c/ y\nendif\n", "regexp or pcre"},
		{"/^Subject: a/ x\n/^Subject: b/ y\n/^To:/ z\n", "regexp or pcre"}, // two equal keys
		{"192.0.2.0/24 OK\n198.51.100.7 OK\n2001:db8::/32 OK\n", "cidr"},
		{"192.0.2 OK\n192.0.2.1 REJECT\n2001:db8 OK\nexample.com OK\n", ""},
		{"/c=us/ a@x\n/G=Ann/S=Lee/O=Example/@gw.example a@x\na/b@example.com c/d@example.com\n", ""},
		{"/o=x/ /y^z/ \n", ""},
		{"/^a/ x\n192.0.2.0/24 y\na z\nb z\nc z\nd z\n", ""},
		{"192.0.2.0/24 y\na z\n", ""},
		{"", ""},
	} {
		source, _, err := LoadSource(strings.NewReader(test.text), SourceOptions{})
		if err == nil {
			err = CheckNoRules(source.All(), source.Len())
		}
		if (err != nil) != (test.want != "") {
			t.Errorf("%q: %v, want %q", test.text, err, test.want)
		}
		if err != nil && (!errors.Is(err, ErrBadSource) || !strings.Contains(err.Error()+";", "of type "+test.want+";")) {
			t.Errorf("%q: %v, want %q", test.text, err, test.want)
		}
	}
}

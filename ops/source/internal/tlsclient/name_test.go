package tlsclient

import "testing"

// TestMatchesHost covers the wildcards, for which a test with real servers would need names in the DNS.
func TestMatchesHost(t *testing.T) {
	for _, test := range []struct {
		name string
		host string
		want bool
	}{
		{name: "DC1.example.com", host: "dc1.EXAMPLE.com", want: true},
		{name: "*.example.com", host: "db.example.com", want: true},
		{name: "db*.example.com", host: "db2.example.com", want: true},
		{name: "db*.example.com", host: "mx.example.com"},
		{name: "*.example.com", host: "example.com"},
		{name: "*.example.com", host: "a.db.example.com"},
		{name: "db.*.com", host: "db.example.com"},
		{name: "d?.example.com", host: "db.example.com"},
		{name: "[a-z]b.example.com", host: "db.example.com"},
		{name: `\db.example.com`, host: "db.example.com"},
		{name: "db*b.example.com", host: "db.example.com"},
		{name: "d*-a.example.com", host: "db-a.example.com", want: true},
		{name: "*", host: "db"},
		{name: "*.0.0.1", host: "127.0.0.1"},
		{name: "", host: ""},
	} {
		if got := matchesHost(test.name, test.host); got != test.want {
			t.Errorf("%q for the host %q: got %t, want %t", test.name, test.host, got, test.want)
		}
	}
}

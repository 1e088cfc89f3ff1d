package conn

import "testing"

// TestConnection_HasMoved ensures that a connection is given up when its name has another address, but not while the name has none.
func TestConnection_HasMoved(t *testing.T) {
	// None of these names is sent to a DNS server: two are addresses, and one is malformed.
	for name, want := range map[string]bool{"127.0.0.1": false, "127.0.0.2": true, "db..invalid": false} {
		connection := &Connection{names: []string{name}, addresses: []string{"127.0.0.1"}}
		if got := connection.hasMoved(t.Context()); got != want {
			t.Errorf("%s has moved: %v, want %v", name, got, want)
		}
	}
}

// TestSplitHost ensures that a word of "hosts" names the same server as for Postfix, which splits it at the last colon.
func TestSplitHost(t *testing.T) {
	for host, want := range map[string]string{
		"db":                      "db ",
		"inet:db:3306":            "db 3306",
		"unix:/run/postgresql:54": "/run/postgresql 54",
		"inet:2001:db8::25:3306":  "2001:db8::25 3306",
		"::1:5432":                "::1 5432",
		"::1:":                    "::1 ",
		"fe80::1%eth0:mysql":      "fe80::1%eth0 mysql",
		"[::1]:3306":              "::1 3306",
		"[::1]":                   "::1 ",
		"::1":                     "::1 ",
	} {
		if name, port := SplitHost(host); name+" "+port != want {
			t.Errorf("%s has the name %q and the port %q", host, name, port)
		}
	}
}

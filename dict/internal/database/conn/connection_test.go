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

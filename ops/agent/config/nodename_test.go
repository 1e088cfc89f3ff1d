package config

import "testing"

// TestDefaultNodeName ensures that hosts which are named after their IP addresses do not all get the same node name.
func TestDefaultNodeName(t *testing.T) {
	for hostname, want := range map[string]string{
		"mx1":              "mx1",
		"mx1.example.com.": "mx1",
		"730615":           "730615",
		"192.0.2.1":        "192.0.2.1",
	} {
		got := defaultNodeName(hostname)
		if got != want {
			t.Errorf("the host %s becomes the node %s, want %s", hostname, got, want)
		}
		if err := checkNodeName(got); err != nil {
			t.Errorf("the host %s: %v", hostname, err)
		}
	}
}

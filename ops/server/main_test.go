package server

import (
	"os"
	"testing"
)

// TestMain hides this machine's own Postfix, which each server would read with three runs of postconf(1).
func TestMain(m *testing.M) {
	os.Setenv("MAIL_CONFIG", "/nonexistent")
	m.Run()
}

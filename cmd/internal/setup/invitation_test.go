package setup_test

import (
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/internal/setup"
)

// TestParseInvitation_ByteOrderMark ensures that an invitation survives being saved on Windows.
func TestParseInvitation_ByteOrderMark(t *testing.T) {
	invitation := &setup.Invitation{
		Secrets: make(trust.Secrets, 1),
		Gossip:  "192.0.2.1:7951",
		Members: []setup.Member{{ID: "mx1"}},
	}
	line := invitation.Text() + "\r\n"
	wide := strings.Join(strings.Split(line, ""), "\x00")
	for encoding, text := range map[string]string{
		"UTF-8":    "\ufeff" + line,
		"UTF-16LE": "\xff\xfe" + wide + "\x00",
		"UTF-16BE": "\xfe\xff\x00" + wide,
	} {
		parsed, err := setup.ParseInvitation(text)
		if err != nil || parsed.Text() != invitation.Text() {
			t.Errorf("%s: the invitation is not read as it was written: %v", encoding, err)
		}
	}
}

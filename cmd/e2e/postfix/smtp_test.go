package postfix

import (
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
)

// A sink is a kit.Sink on a loopback port.
type sink struct {
	kit.Sink
	port int
}

func newSink(t *testing.T) *sink {
	t.Helper()
	s := &sink{}
	s.port = s.Listen(t)
	return s
}

// wantRcpt waits for an answer that begins with want.
func (p *postfix) wantRcpt(sender, recipient, want string) {
	p.t.Helper()
	got, err := p.Rcpt(sender, recipient)
	if err != nil || !strings.HasPrefix(got, want) {
		p.t.Errorf("RCPT TO:<%s>: %q, %v; want %s", recipient, got, err, want)
	}
}

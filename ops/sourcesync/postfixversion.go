package sourcesync

import (
	"context"
	"sync"
	"time"

	"postraft/proxy/postcmd"
)

// maxVersionAge is how long an upgrade of Postfix may go unnoticed.
const maxVersionAge = time.Hour

// A postfixVersion remembers the mail_version of this host. It decides in which character set Postfix talks to a database, and the reader
// must do the same. The zero value is ready to use, and it is safe for concurrent use.
type postfixVersion struct {
	mu      sync.Mutex // guards the fields below
	version string
	readAt  time.Time
}

// get returns "" on a host without Postfix.
func (p *postfixVersion) get(ctx context.Context) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.readAt) < maxVersionAge {
		return p.version
	}
	if defaults, err := postcmd.AskDefaults(ctx, "postconf"); err == nil {
		p.version = defaults["mail_version"]
		p.readAt = time.Now()
	}
	return p.version
}

package sourcesync

import (
	"context"
	"os"
	"sync"

	"postraft/proxy/postcmd"
)

// A postfixVersion remembers the mail_version of this host. It decides in which character set Postfix talks to a database, and the reader
// must do the same. The zero value is ready to use, and it is safe for concurrent use.
type postfixVersion struct {
	mu       sync.Mutex // guards the fields below
	version  string
	postconf os.FileInfo // of the program that has printed the version; an upgrade replaces it
}

// get returns "" on a host without Postfix. If postconf(1) fails, as it may during an upgrade, the last version remains.
func (p *postfixVersion) get(ctx context.Context) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	installed, err := os.Stat(postcmd.PostfixCommand("postconf"))
	if err != nil {
		return p.version
	}
	isUnchanged := p.postconf != nil && os.SameFile(installed, p.postconf) && installed.ModTime().Equal(p.postconf.ModTime())
	if isUnchanged {
		return p.version
	}

	defaults, err := postcmd.AskDefaults(ctx, "postconf")
	if err != nil {
		return p.version
	}
	p.version = defaults["mail_version"]
	p.postconf = installed
	return p.version
}

package sourcesync

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/ops/source"
	"postraft/proxy/postcmd"
)

// postmapTimeout limits the queries of one table. The rest of minSyncTimeout remains for reading and
// importing the source.
const postmapTimeout = 30 * time.Second

// PostmapFinder returns a source.Finder that runs "postmap -q". Its errors omit postmap's own messages,
// which may contain keys.
func PostmapFinder(postfix postcmd.Postfix) source.Finder {
	return func(ctx context.Context, table string, keys []string) ([]string, error) {
		if len(keys) == 0 {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(ctx, postmapTimeout)
		defer cancel()

		// Only Postfix's own user can reach the proxymap service, so the table is opened directly.
		table = dict.TrimProxy(table)

		// Postfix has folded the domain already, and does not fold the table's keys.
		result, err := postfix.Query(ctx, postcmd.Query{Table: table, Keys: keys, KeepCase: true})
		if err != nil {
			// The name of an inline table includes its keys.
			name, _, _ := strings.Cut(table, "{")
			return nil, fmt.Errorf("postmap -q cannot query %s: to see why, try it as the user who reads the source", name)
		}
		return slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
			_, isFound := result.Values[key]
			return !isFound
		}), nil
	}
}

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

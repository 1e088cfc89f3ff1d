package sourcesync

import (
	"context"
	"fmt"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/proxy"
)

// postmapTimeout limits the queries of one table. The rest of minSyncTimeout remains for reading and
// importing the source.
const postmapTimeout = 30 * time.Second

// PostmapFinder returns a source.Finder that runs "postmap -q". Its errors omit postmap's own messages,
// which may contain keys.
func PostmapFinder(postfix proxy.Postfix) source.Finder {
	return func(ctx context.Context, table string, keys []string) ([]string, error) {
		return findKeys(ctx, postfix, table, keys)
	}
}

// findKeys returns those of the keys that exist in one of Postfix's tables.
func findKeys(ctx context.Context, postfix proxy.Postfix, table string, keys []string) ([]string, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, postmapTimeout)
	defer cancel()

	// Only Postfix's own user can reach the proxymap service, so the table is opened directly.
	table = dict.TrimProxy(table)
	stdin := strings.NewReader(strings.Join(keys, "\n") + "\n")

	// Postfix has folded the domain already and does not fold the table's keys, hence -f.
	stdout, stderr, err := postfix(ctx, "postmap", stdin, "-fq", "-", table)
	if err != nil {
		// postmap also exits with an error if it finds none of the keys.
		if len(stdout) == 0 && proxy.FoundNothing(stderr, err) {
			return nil, nil
		}
		// The name of an inline table includes its keys.
		name, _, _ := strings.Cut(table, "{")
		return nil, fmt.Errorf("postmap -q cannot query %s (%w): try it as the user who reads the source", name, err)
	}

	var found []string
	for line := range strings.Lines(string(stdout)) {
		if key, _, ok := strings.Cut(line, "\t"); ok {
			found = append(found, key)
		}
	}
	return found, nil
}

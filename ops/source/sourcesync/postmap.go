package sourcesync

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
		return findKeys(ctx, postfix, table, keys)
	}
}

// findKeys returns those of the keys that exist in one of Postfix's tables.
func findKeys(ctx context.Context, postfix postcmd.Postfix, table string, keys []string) ([]string, error) {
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

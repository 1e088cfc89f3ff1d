package ops

import (
	"context"
	"fmt"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/proxy"
)

// findTime is how long postmap may take for one table. The rest of minReadTime is for the reading and its import.
const findTime = 30 * time.Second

// PostmapFinder returns a Finder that runs postmap. Its errors leave out what postmap says, which may have keys.
func PostmapFinder(postfix proxy.Postfix) source.Finder {
	return func(ctx context.Context, table string, keys []string) (found []string, err error) {
		if len(keys) == 0 {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(ctx, findTime)
		defer cancel()
		table = dict.TrimProxy(table) // only Postfix's own user can reach proxymap
		// Postfix folds the domain, but not the keys of the table: hence -f.
		out, said, err := postfix(ctx, "postmap", strings.NewReader(strings.Join(keys, "\n")+"\n"), "-fq", "-", table)
		if err != nil && (len(out) > 0 || !proxy.FoundNothing(said, err)) {
			name, _, _ := strings.Cut(table, "{") // the name of an inline table has keys
			return nil, fmt.Errorf("postmap -q cannot ask %s (%w): try it as the user who reads the source", name, err)
		}
		for line := range strings.Lines(string(out)) {
			if key, _, ok := strings.Cut(line, "\t"); ok {
				found = append(found, key)
			}
		}
		return found, nil
	}
}

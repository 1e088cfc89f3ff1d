package adopt

import (
	"context"
	"strings"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// sampleKeys is how many of its keys CheckSource asks a server for, at most. Each key costs the server one query.
const sampleKeys = 5000

// A SourceCheck is the result of CheckSource. In its differences, Raft is the answer of the source.
type SourceCheck struct {
	Source  string   `json:"source"`  // what was read
	Entries int      `json:"entries"` // in the reading
	Notices []string `json:"notices"` // see source.Reading
	*Check
}

// CheckSource reads all entries of a table on an SQL or LDAP server, and compares them with Postfix's answers by the same file.
// It asks for keys from all over the table, and for moreKeys. A file without a query for all entries is read as Load reads it.
func CheckSource(ctx context.Context, postfix proxy.Postfix, table string, moreKeys []string) (*SourceCheck, error) {
	kind, path, _ := strings.Cut(table, ":")
	from, err := source.Parse(table)
	if err != nil || kind == "command" {
		return nil, api.Errorf(api.Usage, "%q: want mysql:FILE, pgsql:FILE or ldap:FILE, with an absolute path", table)
	}
	settings, err := Read(ctx, postfix)
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err).Advise("the check needs Postfix on this host; see --config-dir")
	}
	if !from.AsksForAll() {
		if from, err = copyOf(dict.Name{Type: kind, Map: path}); err != nil {
			return nil, api.Errorf(api.Config, "%v", err)
		}
	}
	s, err := readServer(ctx, postfix, from)
	if err != nil {
		return nil, sourcesync.ClassifyError(err)
	}
	s.textKeys, s.skipKeys = moreKeys, (s.Entries-1)/sampleKeys
	result := &SourceCheck{Source: table, Entries: s.Entries, Notices: append([]string{}, s.notices...)}
	if s.copy == "" {
		result.Source = from.String()
	}
	result.Check, err = compare(s, nil,
		func(keys []string) ([]Answer, error) { return lookupPostfix(ctx, postfix, table, keys) },
		func(keys []string) ([]Answer, error) { return s.lookup(keys, settings.UTF8()) })
	if err != nil && s.note != "" { // postmap gives up at a key that exceeds a limit
		return nil, api.Errorf(api.Config, "%v; in the source, %s", err, s.note)
	}
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err).
			Advise("Postfix needs its driver for %s, and the query for one key in the file", kind)
	}
	return result, nil
}

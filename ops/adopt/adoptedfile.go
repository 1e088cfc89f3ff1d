package adopt

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
)

const adoptedFileName = "postraft.adopted"

// mirrorPlace takes the place of a parameter in the record of a mirror that the migration has added to postraft.cf.
const mirrorPlace = "mirror"

// A record says which table a raft table has replaced in one place.
type record struct {
	place string
	table string // as main.cf had it
	raft  string
}

func (r record) String() string {
	return r.place + " " + r.table + "=" + r.raft
}

// adoptedFile returns the file that has one record in each line. A later line counts more.
func (s *Settings) adoptedFile() string {
	return filepath.Join(s.Value("config_directory"), adoptedFileName)
}

// records are the lines of the adoptedFile, the latest first.
type records []record

func (s *Settings) readRecords() (records, error) {
	text, err := os.ReadFile(s.adoptedFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all records
	for line := range strings.Lines(string(text)) {
		place, pair, _ := strings.Cut(strings.TrimSpace(line), " ")
		if at := strings.LastIndexByte(pair, '='); at > 0 {
			all = append(all, record{place: place, table: pair[:at], raft: pair[at+1:]})
		}
	}
	slices.Reverse(all)
	return all, nil
}

// replacedIn returns the table that a raft table has replaced in a place, or "".
func (all records) replacedIn(place *Place, raft string) string {
	return all.firstTable(func(r record) bool { return r.place == place.String() && r.raft == raft })
}

// replacedAnywhere returns a table that a raft table has replaced, or "".
func (all records) replacedAnywhere(raft string) string {
	return all.firstTable(func(r record) bool { return r.place != mirrorPlace && r.raft == raft })
}

func (all records) firstTable(matches func(record) bool) string {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i].table
	}
	return ""
}

// hasMirror reports whether the migration has added the mirror with this type:path.
func (all records) hasMirror(target, raft string) bool {
	return slices.Contains(all, record{place: mirrorPlace, table: target, raft: raft})
}

// isMigrated reports whether an earlier run has migrated the table or raft table with this name.
func (p *Plan) isMigrated(name string) bool {
	return slices.ContainsFunc(p.records, func(r record) bool {
		table, _ := p.Settings.expand(r.table)
		return name == r.raft || dict.TrimProxy(name) == dict.TrimProxy(table)
	})
}

// appendRecords returns the text of the adoptedFile with these lines at its end, and nowhere else.
func appendRecords(text []byte, added []string) []byte {
	if len(added) == 0 {
		return text
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		if !slices.Contains(added, line) {
			lines = append(lines, line)
		}
	}
	return []byte(strings.Join(append(lines, added...), "\n") + "\n")
}

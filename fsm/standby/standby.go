// Package standby writes and reads the standby copy: one file with a relay's last tables, from which the front end answers while
// the agent is down. The package does not import Raft, and the copy does not depend on the Raft log.
//
// The file has two parts. The base is one state of all tables, in the encoding of a snapshot (fsm/internal/snapshot). The journal
// (fsm/internal/journal) follows it, with one record for each later state. So a small change costs a small write.
//
// Invariant: after a crash at any byte of a write, the file yields a state that the agent has had. A new base replaces the whole file
// atomically, and an incomplete last record is ignored. Checksums make any other damage an error, and never a table that lacks entries.
//
// The journal may be empty.
//
// The modification time of the file says when its tables were last known to be current. So the agent can confirm an unchanged copy
// without writing it again. A copy with an incomplete last record still answers, but counts as arbitrarily old.
package standby

import (
	"os"
	"path/filepath"
	"time"

	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

// A Copy is the content of the file.
type Copy struct {
	Settings
	State     *state.State // an *fsm.State; see Select
	Confirmed time.Time    // when the tables were last known to be current; the Unix epoch if that is unknown
}

// Settings are what the front end must know, apart from the tables, to answer as the agent would.
type Settings struct {
	Aliases      map[string]string      `json:"aliases,omitempty"`      // from maptype:mapname to the raft table that answers
	MaxStaleness time.Duration          `json:"max_staleness,omitzero"` // for all tables; zero means no limit
	Rules        map[string]*stale.Rule `json:"rules,omitempty"`        // by the configuration directory of a Postfix instance
	Fallbacks    fallback.Copies        `json:"fallbacks,omitempty"`

	// These are stored separately, because a reader refuses fields that it does not know. See appendix.go.
	Originals      fallback.Originals      `json:"-"`
	DeletedDomains fallback.DeletedDomains `json:"-"`
	NewDomains     stale.NewDomains        `json:"-"`
}

// head is the first frame of the file. A reader refuses fields that it does not know.
type head struct {
	Settings Settings             `json:"standby"`
	Index    uint64               `json:"index"`
	Term     uint64               `json:"term"`
	Tables   []snapshot.TableHead `json:"tables"`
}

// Path returns the path of the copy in an agent's data directory.
func Path(dataDir string) string {
	return filepath.Join(dataDir, "standby")
}

// Select returns the part of a state that belongs in a copy. Tokens are left out because they are secret, and Postfix's caches
// because they change all the time.
//
// A table with the settings of a cache may also be a block list whose entries expire, and no mail flows without that. So such a
// table is kept if isLookupTable returns true for its name.
func Select(all *state.State, isLookupTable func(name string) bool) *state.State {
	selected := map[string]*table.Table{}
	for name, t := range all.Each() {
		if dict.IsReserved(name) {
			continue
		}
		if !t.Settings.MayBePostfixCache() || isLookupTable(name) {
			selected[name] = t
		}
	}
	return state.Subset(all, selected)
}

func (c *Copy) encode() (head, *snapshot.Body) {
	h := head{Settings: c.Settings, Index: c.State.Index, Term: c.State.Term}
	body := &snapshot.Body{Origin: c.State}
	for name, t := range state.Sorted(c.State) {
		// WithVersion leaves out what only "postraft apply" needs, which the journal does not maintain.
		h.Tables = append(h.Tables, body.AddTable(name, table.WithVersion(t, t.Version)))
	}
	return h, body
}

// Save replaces the copy in a data directory by one without a journal, and syncs it. Only its owner can read the file.
func (c *Copy) Save(dataDir string) error {
	h, body := c.encode()
	appendix := h.splitOffAppendix()
	path := Path(dataDir)
	options := safefile.Options{
		IfExists: safefile.Overwrite,
		ModTime:  c.Confirmed,
		TempName: filepath.Base(path) + ".new", // The SELinux policy labels the file by this name.
	}
	return safefile.WriteFunc(path, options, func(file *os.File) error {
		return snapshot.Write(file, h, appendix, body)
	})
}

// Confirm records that the saved copy was still current at the given time.
func Confirm(dataDir string, at time.Time) error {
	return os.Chtimes(Path(dataDir), time.Time{}, at)
}

// Load reads and verifies the copy in a data directory. The error is fs.ErrNotExist if there is none.
func Load(dataDir string) (*Copy, error) {
	file, err := Open(dataDir)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return file.Load()
}

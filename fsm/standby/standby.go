// Package standby writes and reads the standby copy: one file with a relay's last tables, from which the front end answers while
// the agent is down. The package does not import Raft, and the copy does not depend on the Raft log.
//
// The file has the encoding of a snapshot (fsm/internal/snapshot), with a head of its own. It holds one consistent state, and is
// replaced atomically. Checksums cover every byte, so a damaged copy is an error and never a table that lacks entries.
//
// The modification time of the file says when its tables were last known to be current. So the agent can confirm an unchanged copy
// without writing it again.
package standby

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"postraft/dict"
	"postraft/dict/safefile"
	"postraft/dict/stale"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

// A Copy is the content of the file.
type Copy struct {
	Settings
	State     *state.State // an *fsm.State; see Select
	Confirmed time.Time    // when the tables were last known to be current
}

// Settings are what the front end must know, apart from the tables, to answer as the agent would.
type Settings struct {
	Aliases      map[string]string      `json:"aliases,omitempty"`      // from maptype:mapname to the raft table that answers
	MaxStaleness time.Duration          `json:"max_staleness,omitzero"` // for all tables; zero means no limit
	Rules        map[string]*stale.Rule `json:"rules,omitempty"`        // by the configuration directory of a Postfix instance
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
		// A table that Postfix has created through proxywrite has this write deadline.
		looksLikeCache := t.Settings.IsCache() || t.Settings.WriteDeadline == dict.CacheWriteDeadline
		if !looksLikeCache || isLookupTable(name) {
			selected[name] = t
		}
	}
	return state.New(all.Index, all.Term, selected)
}

// Fingerprint returns a text that differs between two copies of one cluster if their settings or tables do. It reads no entries.
func (c *Copy) Fingerprint() string {
	h, _ := c.encode()
	// The position in the log also advances with tables that are not in the copy.
	h.Index = 0
	h.Term = 0
	text, _ := json.Marshal(h) // It cannot fail for this type.
	return string(text)
}

func (c *Copy) encode() (head, *snapshot.Body) {
	h := head{Settings: c.Settings, Index: c.State.Index, Term: c.State.Term}
	body := &snapshot.Body{}
	for name, t := range state.Sorted(c.State) {
		h.Tables = append(h.Tables, body.AddTable(name, t))
	}
	return h, body
}

// Save replaces the copy in a data directory, and syncs it to disk. Only its owner can read the file.
func (c *Copy) Save(dataDir string) error {
	h, body := c.encode()
	path := Path(dataDir)
	options := safefile.Options{
		IfExists: safefile.Overwrite,
		ModTime:  c.Confirmed,
		TempName: filepath.Base(path) + ".new", // The SELinux policy labels the file by this name.
	}
	return safefile.WriteFunc(path, options, func(file *os.File) error {
		return snapshot.Write(file, h, nil, body)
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

// A File is a copy that is open, but has not been read. The front end opens it as root, and parses it without privileges.
type File struct {
	Confirmed time.Time // as in Copy
	file      *os.File
}

// Open opens the copy in a data directory. The caller must close it.
func Open(dataDir string) (*File, error) {
	// The directory belongs to another user, who must not make root follow a link or wait for a FIFO.
	file, err := os.OpenFile(Path(dataDir), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if !info.Mode().IsRegular() {
		return nil, errors.Join(fmt.Errorf("%s is not a regular file", file.Name()), file.Close())
	}
	return &File{Confirmed: info.ModTime(), file: file}, nil
}

// Close closes the file.
func (f *File) Close() error {
	return f.file.Close()
}

// Settings reads and verifies only the settings. It succeeds even if the tables are damaged.
func (f *File) Settings() (Settings, error) {
	h, _, err := f.readHead()
	if err != nil {
		return Settings{}, f.readError(err)
	}
	return h.Settings, nil
}

// Load reads and verifies the whole copy.
func (f *File) Load() (*Copy, error) {
	h, in, err := f.readHead()
	if err != nil {
		return nil, f.readError(err)
	}
	tables, err := in.Tables(h.Tables)
	if err != nil {
		return nil, f.readError(err)
	}
	if err := in.End(); err != nil {
		return nil, f.readError(err)
	}
	return &Copy{
		Settings:  h.Settings,
		State:     state.New(h.Index, h.Term, tables),
		Confirmed: f.Confirmed,
	}, nil
}

// readHead reads from the start of the file. The reader that it returns continues with the tables.
func (f *File) readHead() (head, *snapshot.Reader, error) {
	in, err := snapshot.NewReader(io.NewSectionReader(f.file, 0, math.MaxInt64))
	if err != nil {
		return head{}, nil, err
	}
	var h head
	ignoreAppendix := func(io.Reader) {}
	err = in.Head(&h, ignoreAppendix)
	return h, in, err
}

func (f *File) readError(cause error) error {
	return fmt.Errorf("read %s: %w", f.file.Name(), cause)
}

package master

// "postraft status" normally asks the agent. To report a relay on standby, it reads a small file that the front end leaves in the
// agent's run directory. The agent removes the file once it serves lookups again.
//
// The front end creates the file as root, in a directory of the agent's user. So it never writes to an existing file, and follows no
// link there.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/safefile"
)

const (
	outageFile    = "standby.json"
	maxOutageSize = 8 << 10 // in bytes
)

// An Outage describes a relay whose front end answers in place of the agent.
type Outage struct {
	Since     time.Time `json:"since"`
	Confirmed time.Time `json:"confirmed,omitzero"` // when the standby copy was last known to be current; zero until it is loaded
	Expires   time.Time `json:"expires,omitzero"`   // when the first table exceeds max_staleness; zero without such a limit
	Problem   string    `json:"problem,omitempty"`  // why mail is deferred nevertheless; empty if it is not

	// Behind names the copies of SQL and LDAP tables that have fallen behind their servers. It is empty if there are none.
	Behind string `json:"behind,omitempty"`

	// Unknown recipients are deferred unless one of these fields is set.
	Gaps       string `json:"gaps,omitempty"`        // the settings because of which a new recipient may be rejected, separated by commas
	DefersNone bool   `json:"defers_none,omitempty"` // no raft table is in a position to defer an unknown recipient
}

// String describes the outage for an operator.
func (o Outage) String() string {
	text := "this relay is on standby since " + localTime(o.Since)
	if o.Problem != "" {
		return text + ", but defers mail: " + o.Problem
	}
	if o.Confirmed.Unix() == 0 {
		text += ", and answers from tables of unknown age"
	} else if !o.Confirmed.IsZero() {
		text += ", and answers from its tables as of " + localTime(o.Confirmed)
	}
	if !o.Expires.IsZero() {
		text += "; max_staleness defers lookups from " + localTime(o.Expires) + " on"
	}
	if o.Behind != "" {
		text += "; " + o.DescribeBehind()
	}
	return text
}

// DescribeBehind says what the field Behind means for mail.
func (o Outage) DescribeBehind() string {
	return "mail is deferred whenever its database fails, because these copies are behind their servers: " + o.Behind
}

func localTime(t time.Time) string {
	return t.Local().Format(time.DateTime)
}

// ReadOutage returns the outage that is recorded in a run directory. ok is false if there is no readable record.
func ReadOutage(runDir string) (outage Outage, ok bool) {
	file, err := os.OpenFile(filepath.Join(runDir, outageFile), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return Outage{}, false
	}
	defer file.Close()
	outage, err = decodeOutage(file)
	return outage, err == nil
}

// decodeOutage reads the record with a single read, because the front end overwrites it in place. A decoder that read the file itself
// would do so in pieces, and could combine the start of one record with the end of the next.
func decodeOutage(file io.Reader) (Outage, error) {
	text := make([]byte, maxOutageSize)
	length, err := file.Read(text)
	if err != nil {
		return Outage{}, err
	}
	// Unlike json.Unmarshal, a decoder ignores the end of a longer record that may follow the object.
	var outage Outage
	if err := json.NewDecoder(bytes.NewReader(text[:length])).Decode(&outage); err != nil {
		return Outage{}, err
	}
	return outage, nil
}

// EndOutage removes the record from a run directory, if there is one.
func EndOutage(runDir string) error {
	err := os.Remove(filepath.Join(runDir, outageFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// An OutageRecord is the front end's handle of the record. It remains writable after the process has dropped its privileges.
type OutageRecord struct {
	Outage
	file *os.File // nil if the record is kept in memory only
}

// BeginOutage records an outage. It keeps the start of one that is recorded already, because each reload of Postfix starts another
// front end. Even with an error it returns a usable record, which the caller must close.
func BeginOutage(runDir string) (*OutageRecord, error) {
	record := &OutageRecord{Outage: Outage{Since: time.Now()}}
	if previous, ok := ReadOutage(runDir); ok {
		record.Since = previous.Since
	}
	options := safefile.Options{IfExists: safefile.Overwrite, Mode: 0o644}
	err := writeInDir(runDir, func() error {
		return safefile.WriteFunc(filepath.Join(runDir, outageFile), options, record.attach)
	})
	return record, err
}

// attach writes the record to a new file, and keeps a descriptor of that file for later calls of Save.
func (r *OutageRecord) attach(file *os.File) error {
	fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	r.file = os.NewFile(uintptr(fd), outageFile)
	return r.Save()
}

// Save writes the fields of the Outage to the file.
func (r *OutageRecord) Save() error {
	if r.file == nil {
		return nil
	}
	text, err := json.Marshal(r.Outage)
	if err != nil {
		return fmt.Errorf("encode %s: %w", outageFile, err)
	}
	// The end of a longer record may remain after the object, where ReadOutage does not look.
	_, err = r.file.WriteAt(text, 0)
	return err
}

// Close closes the file. The record remains.
func (r *OutageRecord) Close() {
	if r.file != nil {
		r.file.Close()
	}
}

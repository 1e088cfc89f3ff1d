package standby

// This file reads the copy. It reads only as many bytes as the file had when it was opened, so the result agrees with the
// modification time even while an agent appends to the journal.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"postraft/fsm/internal/journal"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
)

// A File is a copy that is open, but has not been read. The front end opens it as root, and parses it without privileges.
type File struct {
	Confirmed time.Time // as in Copy; Load and Summary set it back if the journal is torn
	file      *os.File
	size      int64
}

// A Summary describes a copy without its entries.
type Summary struct {
	Settings
	Index  uint64          // of the last log entry that the tables reflect
	Tables map[string]bool // has the name of each table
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
	return &File{Confirmed: info.ModTime(), file: file, size: info.Size()}, nil
}

// Close closes the file.
func (f *File) Close() error {
	return f.file.Close()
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
	records, settings, err := f.readJournal(in, h.Settings)
	if err != nil {
		return nil, f.readError(err)
	}
	last, err := journal.Replay(state.New(h.Index, h.Term, tables), records)
	if err != nil {
		return nil, f.readError(err)
	}
	return &Copy{Settings: settings, State: last, Confirmed: f.Confirmed}, nil
}

// Summary verifies all checksums of the copy and the digests of its base, and describes it. Unlike Load, it needs no memory for the base.
func (f *File) Summary() (Summary, error) {
	h, in, err := f.readHead()
	if err != nil {
		return Summary{}, f.readError(err)
	}
	if err := in.VerifyTables(h.Tables); err != nil {
		return Summary{}, f.readError(err)
	}
	records, settings, err := f.readJournal(in, h.Settings)
	if err != nil {
		return Summary{}, f.readError(err)
	}

	summary := Summary{Settings: settings, Index: h.Index, Tables: map[string]bool{}}
	for _, t := range h.Tables {
		summary.Tables[t.Name] = true
	}
	for _, record := range records {
		summary.Index = record.Index
		for _, change := range record.Tables {
			if change.IsDropped {
				delete(summary.Tables, change.Name)
			} else {
				summary.Tables[change.Name] = true
			}
		}
	}
	return summary, nil
}

// Settings returns the newest settings that can be verified. If the tables or the journal are damaged, those are the settings of the base.
func (f *File) Settings() (Settings, error) {
	if summary, err := f.Summary(); err == nil {
		return summary.Settings, nil
	}
	h, _, err := f.readHead()
	if err != nil {
		return Settings{}, f.readError(err)
	}
	return h.Settings, nil
}

// readHead reads from the start of the file. The reader that it returns continues with the tables.
func (f *File) readHead() (head, *snapshot.Reader, error) {
	in, err := snapshot.NewReader(io.NewSectionReader(f.file, 0, f.size))
	if err != nil {
		return head{}, nil, err
	}
	var h head
	var appendixErr error
	if err := in.Head(&h, func(appendix io.Reader) { appendixErr = h.mergeAppendix(appendix) }); err != nil {
		return head{}, nil, err
	}
	return h, in, appendixErr
}

// readJournal reads what follows the base. It returns the records, and the settings that are in effect after them.
func (f *File) readJournal(in *snapshot.Reader, ofBase Settings) ([]*journal.Record, Settings, error) {
	encoded, err := in.Rest()
	if err != nil {
		return nil, Settings{}, err
	}
	records, isTorn, err := journal.Parse(encoded)
	if err != nil {
		return nil, Settings{}, err
	}
	if isTorn {
		// Damage can look like a crash. The time of the file may then belong to the lost record, and that of the others is unknown.
		f.Confirmed = time.Unix(0, 0)
	}
	var newest []byte
	for _, record := range records {
		if len(record.Settings) > 0 {
			newest = record.Settings
		}
	}
	if newest == nil {
		return records, ofBase, nil
	}

	settings, err := decodeJournalSettings(newest)
	if err != nil {
		return nil, Settings{}, fmt.Errorf("%w: %v: written by a newer version?", journal.ErrInvalid, err)
	}
	return records, settings, nil
}

func (f *File) readError(cause error) error {
	return fmt.Errorf("read %s: %w", f.file.Name(), cause)
}

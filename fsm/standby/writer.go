package standby

// This file decides how a change reaches the copy. It is appended to the journal, unless the change or the journal is so large that
// a new base is worth its cost. The limits are shares of the base, so the bytes written stay in proportion to the bytes changed.

import (
	"errors"
	"os"
	"reflect"
	"syscall"
	"time"

	"postraft/fsm/internal/journal"
)

const (
	// A journal may grow to half the size of its base. That bounds the size of the file, and the time to load it.
	journalDivisor = 2

	// One record may have an eighth of the size of the base. That bounds the memory that a write needs.
	recordDivisor = 8

	// minBaseSize replaces a smaller size in those limits, so that small tables do not get a new base every few changes.
	minBaseSize = 512 << 10
)

// A Writer maintains the copy in one data directory. Its first write replaces the file, and so does the first after a failure, or after
// somebody else has changed the file. A Writer is not safe for concurrent use.
type Writer struct {
	dataDir string

	// These fields describe the file as the Writer has left it.
	saved    *Copy // nil if the content is unknown
	info     os.FileInfo
	baseSize int64
}

// NewWriter returns a Writer for the copy in a data directory. It holds no descriptor between its calls.
func NewWriter(dataDir string) *Writer {
	return &Writer{dataDir: dataDir}
}

// Write makes the file yield next, which must not change afterwards. Any change is synced to disk when Write returns.
func (w *Writer) Write(next *Copy) error {
	if !w.knowsFile() {
		return w.replace(next)
	}
	budget := max(w.baseSize, minBaseSize)
	record, fits := journal.Compare(w.saved.State, next.State, budget/recordDivisor)
	if !fits {
		return w.replace(next)
	}
	if !reflect.DeepEqual(w.saved.Settings, next.Settings) {
		record.Settings = encodeJournalSettings(next.Settings)
	}
	if len(record.Tables) == 0 && len(record.Settings) == 0 {
		return w.confirm(next)
	}

	frame := journal.Frame(record)
	if w.journalSize()+int64(len(frame)) > budget/journalDivisor {
		return w.replace(next)
	}
	return w.append(frame, next)
}

// knowsFile reports whether the file is as this Writer has left it.
func (w *Writer) knowsFile() bool {
	if w.saved == nil {
		return false
	}
	info, err := os.Lstat(Path(w.dataDir))
	if err != nil {
		return false
	}
	return os.SameFile(info, w.info) && info.Size() == w.info.Size() && info.ModTime().Equal(w.info.ModTime())
}

func (w *Writer) journalSize() int64 {
	return w.info.Size() - w.baseSize
}

// replace writes a new base without a journal.
func (w *Writer) replace(next *Copy) error {
	w.saved = nil
	if err := next.Save(w.dataDir); err != nil {
		return err
	}
	if err := w.remember(next); err != nil {
		return err
	}
	w.baseSize = w.info.Size()
	return nil
}

// confirm gives the file the time of a copy with the same content.
func (w *Writer) confirm(next *Copy) error {
	w.saved = nil
	if err := Confirm(w.dataDir, next.Confirmed); err != nil {
		return err
	}
	return w.remember(next)
}

// append adds the frame that leads to next.
func (w *Writer) append(frame []byte, next *Copy) error {
	previous := w.saved
	w.saved = nil
	if err := appendAndSync(Path(w.dataDir), frame, next.Confirmed); err != nil {
		// A partial write has set the modification time to now, although the file lacks the change.
		return errors.Join(err, Confirm(w.dataDir, previous.Confirmed))
	}
	return w.remember(next)
}

// remember records that the file now yields a copy.
func (w *Writer) remember(saved *Copy) error {
	info, err := os.Lstat(Path(w.dataDir))
	if err != nil {
		return err
	}
	w.saved = saved
	w.info = info
	return nil
}

func appendAndSync(path string, data []byte, modified time.Time) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer file.Close() // Sync has reported any error of the write.
	if _, err := file.Write(data); err != nil {
		return err
	}
	if err := os.Chtimes(path, time.Time{}, modified); err != nil {
		return err
	}
	return file.Sync()
}

package inspect

// This file decides which parts of the Raft log are usable. The log is a sequence of files, the segments. Raft reads only the prefix of
// each segment, which ends before its first invalid entry, and it requires these prefixes to follow each other without a gap.
//
// For example, suppose that three segments hold the entries 1-10, 11-20 and 21-30, and that entry 15 is invalid. The prefix of the second
// segment is then 11-14. With a snapshot up to entry 24, the third segment is all that Raft needs, and the other two are obsolete. With
// a snapshot up to entry 12, the usable log ends at 14, although it once reached 30, so the directory is damaged.
//
// Raft cannot use any part of a segment with a read error, and nobody knows how many entries that error hides. So such a segment is
// dispensable only if a later one continues the snapshot.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/diskread"
	"postraft/cluster/internal/wal"
	"postraft/cluster/store"
)

// A raftLog is a log whose files have been scanned, and are open for reading.
type raftLog struct {
	dir      string
	segments []*segment // the oldest first
}

// A segment is one file of the log.
type segment struct {
	wal.Contents
	path  string
	first uint64         // the index in the file's name
	file  *diskread.File // nil if it cannot be opened

	// readErr is nil or a diskread.ErrUnreadable. In the second case, Contents describes the readable parts.
	readErr error
}

// next returns the index of the entry after the prefix.
func (s *segment) next() uint64 {
	return s.first + uint64(len(s.Prefix))
}

// mayEndInTornWrite reports whether everything after the prefix may be one write that a crash has interrupted. That is impossible if the
// first invalid entry is known to be committed, if the scan has found no unwritten sector in it, or if a read has failed.
func (s *segment) mayEndInTornWrite(committed uint64) bool {
	return s.next() > committed && !s.IsCorrupt && s.readErr == nil
}

// damage describes the first invalid entry. It returns nil if there is none.
func (s *segment) damage() error {
	if !s.HasInvalid {
		return nil
	}
	return fmt.Errorf("the log file %s is %w: entry %d does not match its checksum", s.path, store.ErrDamaged, s.next())
}

// openLog scans the log of a data directory. The caller must call close.
func openLog(dir store.Dir) (*raftLog, error) {
	log := &raftLog{dir: dir.Path(store.LogDir)}
	files, err := diskread.Retry(os.ReadDir, log.dir)
	if errors.Is(err, diskread.ErrUnreadable) {
		log.segments = []*segment{{path: log.dir, first: 1, readErr: err}} // This stands for all files of the log.
		return log, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, file := range files {
		first, ok := wal.ParseSegmentName(file.Name())
		if !ok {
			continue
		}
		s := &segment{path: filepath.Join(log.dir, file.Name()), first: first}
		log.segments = append(log.segments, s)
		if err := s.scan(); err != nil {
			log.close()
			return nil, err
		}
	}
	return log, nil
}

// scan opens the segment's file, and fills in the other fields. A file that stays unreadable is no error.
func (s *segment) scan() (err error) {
	s.file, err = diskread.Open(s.path)
	if errors.Is(err, diskread.ErrUnreadable) {
		s.readErr = err
		return nil
	}
	if err != nil {
		return err
	}
	s.Contents, err = wal.Scan(s.file, s.first)
	if !errors.Is(err, diskread.ErrUnreadable) {
		return err
	}

	s.readErr = err
	remains, err := s.file.Remains()
	if err != nil {
		return err
	}
	s.Contents, err = wal.Scan(remains, s.first)
	return err
}

func (l *raftLog) close() {
	for _, s := range l.segments {
		if s.file != nil {
			s.file.Close()
		}
	}
}

// reached returns the highest index that the node has ever stored completely, given an index that is known to be committed.
func (l *raftLog) reached(committed uint64) uint64 {
	reached := committed
	for _, s := range l.segments {
		if len(s.Prefix) > 0 {
			reached = max(reached, s.next()-1)
		}
		if len(s.AfterInvalid) > 0 && !s.mayEndInTornWrite(committed) {
			reached = max(reached, s.AfterInvalid[len(s.AfterInvalid)-1].Index)
		}
	}
	return reached
}

// segmentsFor returns the unbroken sequence of segments that continues a snapshot, or nil if there is none. snapshotIndex is 0 if
// there is no snapshot.
func (l *raftLog) segmentsFor(snapshotIndex uint64) []*segment {
	var sequence []*segment
	for _, s := range l.segments {
		switch {
		case s.readErr != nil:
			// Raft would fail to open this segment.
		case len(s.Prefix) == 0:
			// The node may have crashed before it wrote the first entry.
		case len(sequence) > 0 && s.first == sequence[len(sequence)-1].next():
			sequence = append(sequence, s)
		case s.first <= snapshotIndex+1:
			sequence = []*segment{s} // The snapshot covers any gap before this segment.
		}
	}
	// A log ends before the snapshot if the node crashed after it had received that snapshot from the leader.
	if len(sequence) > 0 && sequence[len(sequence)-1].next() <= snapshotIndex {
		return nil
	}
	return sequence
}

// usableAfter returns the entries that Raft would find after the snapshot with this index.
func (l *raftLog) usableAfter(snapshotIndex uint64) []wal.Record {
	var entries []wal.Record
	for _, s := range l.segmentsFor(snapshotIndex) {
		entries = append(entries, s.Prefix...)
	}
	return slices.DeleteFunc(entries, func(entry wal.Record) bool { return entry.Index <= snapshotIndex })
}

// obsoleteAfter returns the files that do not continue the snapshot with this index.
func (l *raftLog) obsoleteAfter(snapshotIndex uint64) []ObsoleteFile {
	needed := l.segmentsFor(snapshotIndex)
	var obsolete []ObsoleteFile
	for _, s := range l.segments {
		if slices.Contains(needed, s) {
			continue
		}
		file := ObsoleteFile{Path: s.path, Damage: s.readErr}
		if s.readErr == nil && s.next() <= snapshotIndex { // A later invalid entry is a torn write.
			file.Damage = s.damage()
		}
		obsolete = append(obsolete, file)
	}
	return obsolete
}

// readErrorAfter returns the read error of a segment that may contain entries after the snapshot with this index, or nil.
func (l *raftLog) readErrorAfter(snapshotIndex uint64) error {
	for _, s := range slices.Backward(l.segments) {
		if s.readErr != nil {
			return s.readErr
		}
		if len(s.Prefix) > 0 && s.first <= snapshotIndex+1 {
			break // The snapshot covers all earlier segments.
		}
	}
	return nil
}

// hasUnreadableEnd reports whether a read error may hide the newest entries.
func (l *raftLog) hasUnreadableEnd() bool {
	return l.readErrorAfter(l.reached(0)) != nil
}

// hasInvalidEntryAfter reports whether the entry directly after an index exists, but is invalid.
func (l *raftLog) hasInvalidEntryAfter(index uint64) bool {
	return slices.ContainsFunc(l.segments, func(s *segment) bool { return s.HasInvalid && s.next() == index+1 })
}

// damageAfter explains why the log does not continue after an index.
func (l *raftLog) damageAfter(index uint64) error {
	for _, s := range slices.Backward(l.segments) {
		if s.first <= index+1 && s.HasInvalid {
			return s.damage()
		}
	}
	return fmt.Errorf("the log in %s is %w: entry %d is missing, and no snapshot contains it", l.dir, store.ErrDamaged, index+1)
}

// newestServers returns the servers of the last configuration among the entries, or else those of the snapshot before them.
func newestServers(inSnapshot raft.Configuration, entries []wal.Record) ([]raft.Server, error) {
	for _, record := range slices.Backward(entries) {
		if record.Type != raft.LogConfiguration {
			continue
		}
		entry, err := record.Read()
		if err != nil {
			return nil, err
		}
		return raft.DecodeConfiguration(entry.Data).Servers, nil
	}
	return inSnapshot.Servers, nil
}

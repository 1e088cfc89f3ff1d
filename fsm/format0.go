package fsm

// This file reads snapshots in format 0. They have the magic, the version byte and the blocks of
// format 1, which package snapshot describes. But each frame has a kind, and no head lists the content:
//
//	length uint32 (of the payload)  kind byte  payload  CRC-32C uint32 (of length, kind and payload)

import (
	"bytes"
	"encoding/json"

	"postraft/dict"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/writeorder"
	"postraft/fsm/packed"
)

// The kinds of frames in format 0, in the order in which they come. Each payload but that of a block is JSON.
const (
	format0Header   = 'H'
	format0Table    = 'T' // the blocks of the entries follow
	format0Block    = 'B'
	format0Settings = 'C' // of the table before; in raft's own snapshots the blocks of its keys by write number follow
	format0End      = 'E' // in raft's own snapshots, sessions and unfinished imports come before this frame
)

// isFormat0 reports whether a snapshot, of which no frame has been read yet, has format 0.
func isFormat0(in *snapshot.Reader) bool { return in.NextKind() == format0Header }

// readFormat0 reads all frames. It leaves out sessions and unfinished imports, which no restore uses.
func readFormat0(in *snapshot.Reader) (snapshot.Header, *state.State, error) {
	r := &format0Reader{Reader: in}
	var header snapshot.Header
	if err := r.decode(&header); err != nil {
		return snapshot.Header{}, nil, err
	}
	tables := map[string]*table.Table{}
	for r.NextKind() == format0Table {
		name, t, err := r.table()
		if err != nil {
			return snapshot.Header{}, nil, err
		}
		tables[name] = t
	}
	if err := r.end(len(tables)); err != nil {
		return snapshot.Header{}, nil, err
	}
	return header, state.New(header.Index, header.Term, tables), nil
}

// A format0Reader counts the frames, because only the last frame reveals that one is missing.
type format0Reader struct {
	*snapshot.Reader
	frames int // read so far
}

// frame returns the payload of the next frame. It is valid until the next call.
func (r *format0Reader) frame() ([]byte, error) {
	r.frames++
	return r.FrameWithKind()
}

// decode reads a frame of JSON.
func (r *format0Reader) decode(into any) error {
	payload, err := r.frame()
	if err != nil {
		return err
	}
	if err := json.Unmarshal(payload, into); err != nil {
		return r.Invalid("%v", err)
	}
	return nil
}

// section reads a frame of JSON into head, and returns the entries of the blocks after that frame.
func (r *format0Reader) section(head any) (*packed.Table, error) {
	if err := r.decode(head); err != nil {
		return nil, err
	}
	var entries packed.Assembler
	for r.NextKind() == format0Block || r.NextKind() == 0 { // For 0, frame says what is wrong.
		block, err := r.frame()
		if err != nil {
			return nil, err
		}
		if err := entries.Append(block); err != nil {
			return nil, r.Invalid("%v", err)
		}
	}
	return entries.Table(), nil
}

// table reads a table with its settings and the order of its entries.
func (r *format0Reader) table() (name string, t *table.Table, err error) {
	var head struct {
		Name, Type string
		Version    uint64
		Digest     []byte

		// These fields are in the frame of format0Settings.
		dict.Settings
		writeorder.Counters
		Ordered bool
	}
	byNumber := &packed.Table{}
	entries, err := r.section(&head)
	if err == nil && r.NextKind() == format0Settings {
		byNumber, err = r.section(&head)
	}
	if err != nil {
		return "", nil, err
	}
	if err := table.Check(head.Name, head.Type, head.Settings); err != nil {
		return "", nil, r.Invalid("%v", err)
	}
	if digest := entries.Digest(); !bytes.Equal(digest[:], head.Digest) {
		return "", nil, r.Invalid("the entries do not match their digest")
	}
	t = table.New(entries, head.Type, head.Version, head.Settings)
	if !head.Ordered || !t.Settings.IsCache() {
		table.ContinueWriteOrder(t, nil)
		return head.Name, t, nil
	}
	numbers, err := writeorder.Invert(byNumber)
	if err != nil {
		return "", nil, r.Invalid("table %s: order of the entries: %v", head.Name, err)
	}
	if err := table.LoadOrder(t, numbers, head.Counters); err != nil {
		return "", nil, r.Invalid("table %s: %v", head.Name, err)
	}
	return head.Name, t, nil
}

// end skips to the last frame, and compares its counts with what has been read.
func (r *format0Reader) end(tables int) error {
	for r.NextKind() != format0End {
		if _, err := r.frame(); err != nil {
			return err
		}
	}
	var written struct{ Tables, Frames int }
	if err := r.decode(&written); err != nil {
		return err
	}
	if written.Tables != tables || written.Frames != r.frames-1 {
		return r.Invalid("expected %d tables in %d frames", written.Tables, written.Frames)
	}
	return r.End()
}

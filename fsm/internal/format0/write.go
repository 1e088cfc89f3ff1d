package format0

import (
	"io"

	"postraft/dict"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/wire"
)

// tableJSON is the payload of a frame of kindTable.
type tableJSON struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	Version uint64 `json:"version"`
	Entries int    `json:"entries"`
	Bytes   int64  `json:"bytes"`
	Digest  []byte `json:"digest"`
}

// Write writes the entries and the settings of all tables. Index and Term of header are ignored: those of s are written.
func Write(out io.Writer, s *state.State, header snapshot.Header) error {
	w := snapshot.NewWriter(out)
	frames := 0
	frame := func(kind byte, payload []byte) {
		w.FrameWithKind(kind, payload)
		frames++
	}
	header.Index = s.Index
	header.Term = s.Term
	frame(kindHeader, wire.JSON(header))
	tables := 0
	for name, t := range state.Sorted(s) {
		tables++
		digest := t.Digest()
		frame(kindTable, wire.JSON(tableJSON{
			Name:    name,
			Type:    t.Type,
			Version: t.Version,
			Entries: t.Len(),
			Bytes:   t.Bytes(),
			Digest:  digest[:],
		}))
		body := snapshot.Body{Origin: s}
		body.Add(t.Table)
		err := body.Emit(func(block []byte) error {
			frame(kindBlock, block)
			return nil
		})
		if err != nil {
			return err
		}
		if t.Settings != (dict.Settings{}) {
			frame(kindSettings, wire.JSON(t.Settings))
		}
	}
	frame(kindEnd, wire.JSON(map[string]int{"tables": tables, "frames": frames}))
	return w.Flush()
}

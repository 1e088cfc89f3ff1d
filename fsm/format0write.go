package fsm

import (
	"bufio"
	"encoding/binary"
	"io"

	"postraft/dict"
	"postraft/fsm/internal/wire"
)

// WriteFormat0 is WriteSnapshot for a program that reads only format 0. Such a program ignores the newer settings.
func WriteFormat0(out io.Writer, s *State, header SnapshotHeader) error {
	w, frames := bufio.NewWriterSize(out, 64<<10), 0 // w returns its first error from Flush
	frame := func(kind byte, payload []byte) {
		start := append(binary.LittleEndian.AppendUint32(nil, uint32(len(payload))), kind)
		w.Write(start)
		w.Write(payload)
		w.Write(binary.LittleEndian.AppendUint32(nil, frameSum(start, payload)))
		frames++
	}
	w.WriteString(snapshotMagic)
	w.WriteByte(snapshotVersion)
	header.Index, header.Term = s.Index, s.Term
	frame(header0, wire.JSON(header))
	for _, info := range s.Tables() {
		t := s.tables[info.Name]
		digest := t.Digest()
		frame(table0, wire.JSON(struct {
			Name    string `json:"name"`
			Type    string `json:"type"`
			Version uint64 `json:"version"`
			Entries int    `json:"entries"`
			Bytes   int64  `json:"bytes"`
			Digest  []byte `json:"digest"`
		}{info.Name, t.Type, t.Version, t.Len(), t.Bytes(), digest[:]}))
		for block := range t.Blocks() {
			frame(block0, block)
		}
		if t.Settings != (dict.Settings{}) {
			frame(settings0, wire.JSON(t.Settings))
		}
	}
	frame(end0, wire.JSON(map[string]int{"tables": len(s.tables), "frames": frames}))
	return w.Flush()
}

package table

// The undo of an apply must restore the previous base too. Otherwise the same files would look unchanged, and deploy nothing.
//
// The history tells most of that base: a key that the apply has changed normally had its deployed value before. So a base only stores the
// exceptions, as one BaseUndo for each recent apply. Their records extend the key of the stamp record, which every release ignores:
//
//	a STAMP a       the digests of the two files
//	a STAMP d KEY   an element of BaseUndo.Dated
//	a STAMP e KEY   an element of BaseUndo.Permanent
//
// Invariant: a base has the BaseUndo of an apply only if it has those of all later applies. So the newest stamp below the index of an apply
// is the stamp of that apply.

import (
	"encoding/binary"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm/packed"
)

const (
	maxUndos = 32

	// maxUndoBytes limits the items of all undos in a base, because they count toward maxEarlierBytes.
	maxUndoBytes = maxEarlierBytes / 8

	undoPrefixLen = 1 + 8 // stampRecord and the stamp
)

// A BaseUndo is what the history cannot tell about the base that one apply has replaced.
type BaseUndo struct {
	Stamp          uint64 // of the apply
	FileDigest     string // of its file
	PreviousDigest string // of the file before it; empty if that is unknown

	// Permanent has the previous base of each key in which the apply has adopted or overwritten a change of others.
	Permanent map[string]dict.Item

	// Dated has the previous dated row of each key whose row the apply has changed. An empty item stands for no row.
	Dated map[string]dict.Item
}

// Undos returns the undos of the recent applies, oldest first. b may be nil.
func (b *Base) Undos() []BaseUndo {
	if b == nil {
		return nil
	}
	var undos []BaseUndo
	for record, encoded := range b.records.Prefix([]byte{stampRecord}) {
		if len(record) <= undoPrefixLen {
			continue
		}
		stamp := binary.BigEndian.Uint64(record[1:])
		if len(undos) == 0 || undos[len(undos)-1].Stamp != stamp {
			undos = append(undos, BaseUndo{Stamp: stamp, Permanent: map[string]dict.Item{}, Dated: map[string]dict.Item{}})
		}
		undo := &undos[len(undos)-1]
		key := string(record[undoPrefixLen+1:])
		item := decodeStored(encoded)
		switch record[undoPrefixLen] {
		case stampRecord:
			undo.FileDigest, undo.PreviousDigest, _ = strings.Cut(string(item.Permanent.Value), " ")
		case datedRecord:
			undo.Dated[key] = item
		case earlierRecord:
			undo.Permanent[key] = item
		}
	}
	return undos
}

// addTo adds the records of the undo in ascending order.
func (u BaseUndo) addTo(builder *packed.Builder) {
	prefix := slices.Clip(binary.BigEndian.AppendUint64([]byte{stampRecord}, u.Stamp))
	digests := dict.PlainItem([]byte(u.FileDigest + " " + u.PreviousDigest))
	builder.Add(append(prefix, stampRecord), digests.Encode())
	for key, item := range sortedItems(u.Dated) {
		builder.Add(slices.Concat(prefix, recordKey(datedRecord, key)), item.Encode())
	}
	for key, item := range sortedItems(u.Permanent) {
		builder.Add(slices.Concat(prefix, recordKey(earlierRecord, key)), item.Encode())
	}
}

func (u BaseUndo) size() int64 {
	var size int64
	for _, items := range []map[string]dict.Item{u.Permanent, u.Dated} {
		for key, item := range items {
			size += undoPrefixLen + EntrySize([]byte(key), item.Encode())
		}
	}
	return size
}

// newestUndos returns as many of the last undos as fit into the base of a table of the given type. A pattern table always keeps the last
// one, because its base has no limit.
func newestUndos(undos []BaseUndo, typ string) []BaseUndo {
	undos = undos[max(0, len(undos)-maxUndos):]
	var size int64
	for i, undo := range slices.Backward(undos) {
		size += undo.size()
		isExempt := dict.IsPattern(typ) && i == len(undos)-1
		if size > maxUndoBytes && !isExempt {
			return undos[i+1:]
		}
	}
	return undos
}

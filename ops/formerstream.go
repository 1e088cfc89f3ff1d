package ops

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"io"
	"iter"
	"slices"
	"strconv"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// The former API sends tables as frames. A frame is a byte for its kind, and then each part as its length (an unsigned varint)
// and its bytes.
const (
	frameEntry   = 'e' // key, value
	frameAdded   = '+' // key, new value
	frameChanged = '~' // key, old value, new value
	frameRemoved = '-' // key, old value
	frameEnd     = '.' // the number of frames before, in decimal
	frameError   = '!' // a formerError, in place of the end
)

// writeFrames sends changes. added is the kind of the frame for a new key.
func writeFrames(to io.Writer, added byte, changes iter.Seq[fsm.Change]) written {
	out, count := bufio.NewWriterSize(to, 64<<10), 0
	frame := func(kind byte, parts ...[]byte) error {
		b := append(out.AvailableBuffer(), kind)
		for _, part := range parts {
			b = append(binary.AppendUvarint(b, uint64(len(part))), part...)
		}
		_, err := out.Write(b)
		return err
	}
	for c := range changes {
		var err error
		switch count++; {
		case c.Old == nil:
			err = frame(added, c.Key, c.New)
		case c.New == nil:
			err = frame(frameRemoved, c.Key, c.Old)
		default:
			err = frame(frameChanged, c.Key, c.Old, c.New)
		}
		if err != nil {
			break // the client has disconnected
		}
	}
	frame(frameEnd, []byte(strconv.Itoa(count)))
	out.Flush()
	return written{}
}

// A frameReader reads frames of entries.
type frameReader struct {
	in  *bufio.Reader
	err error // the first error
}

var errNoEndFrame = Errorf(Retry, "read entry stream: it broke off before its end")

// readFrames returns the entries of a stream that is complete.
func readFrames(from io.Reader) (*packed.Table, error) {
	r := &frameReader{in: bufio.NewReaderSize(from, 64<<10)}
	entries, err := packed.Build(r.entries)
	if err != nil {
		return nil, Errorf(BadData, "read entry stream: %v", err)
	}
	return entries, r.err
}

func (r *frameReader) fail(err error) { r.err = cmp.Or(r.err, err) }

func (r *frameReader) entries(yield func(key, value []byte) bool) {
	var key, value []byte
	for count := 0; r.err == nil; count++ {
		switch kind, err := r.in.ReadByte(); {
		case err != nil:
			r.fail(errNoEndFrame)
		case kind == frameEntry:
			key, value = r.part(key), r.part(value)
			if r.fail(dict.CheckEntry(key, value)); r.err != nil || !yield(key, value) {
				return
			}
		case kind == frameEnd:
			if sent := r.part(nil); string(sent) != strconv.Itoa(count) {
				r.fail(Errorf(BadData, "read entry stream: %d frames came, %.20q were sent", count, sent))
			}
			return
		case kind == frameError:
			e := formerError{Kind: BadData, Text: "read entry stream: bad error frame"}
			json.Unmarshal(r.part(nil), &e) // if that fails, e says so
			r.fail(&Error{Kind: e.Kind, Text: e.Text, Next: e.Next})
		default:
			r.fail(Errorf(BadData, "read entry stream: frame %d is of the kind %q, entries were expected", count, kind))
		}
	}
}

// part reads a part of a frame into the memory of buffer.
func (r *frameReader) part(buffer []byte) []byte {
	length, err := binary.ReadUvarint(r.in)
	if length > dict.MaxValueLen {
		r.fail(Errorf(BadData, "read entry stream: a part of %d bytes is too long", length))
	}
	if err == nil && r.err == nil {
		buffer = slices.Grow(buffer[:0], int(length))[:length]
		_, err = io.ReadFull(r.in, buffer)
	}
	if err != nil {
		r.fail(errNoEndFrame)
	}
	return buffer
}

func formerEntries(c *call) (any, error) {
	prefix, err := base64.URLEncoding.DecodeString(c.query("prefix"))
	if err != nil {
		return nil, Errorf(Usage, "prefix: %v", err)
	}
	entries, err := c.node.Entries(c.table, prefix)
	if err != nil {
		return nil, err
	}
	return writeFrames(c.w, frameEntry, fsm.Additions(entries)), nil
}

func formerDiff(c *call) (any, error) {
	entries, err := readFrames(c.Body)
	if err == nil {
		err = c.node.Barrier(c.Context())
	}
	if err != nil {
		return nil, err
	}
	changes, err := c.node.Diff(c.Context(), c.table, entries.All())
	if err != nil {
		return nil, err
	}
	return writeFrames(c.w, frameAdded, changes), nil
}

// formerImport imports frames. The former API had no guard but max_change, and so no parameter to force an import. Today's
// guards therefore hold only for a table on which an operator has set max-removal.
func (s *Server) formerImport(c *call) (any, error) {
	opts, maxChange, err := formerImportOptions(c)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(s.Sources.CheckWrite(c.table, opts.DryRun), c.node.Barrier(c.Context())); err != nil {
		return nil, err
	}
	var entries *packed.Table
	if t, ok := c.node.FSM().State().Table(c.table); ok && t.Digest().String() == opts.Digest {
		entries = t.Table // the client need not send them
	} else if entries, err = readFrames(c.Body); err != nil {
		return nil, err
	}
	forced := ChangeLimit{Importer: c.node, Force: c.node.SettingsOf(c.table).MaxRemoval == 0}
	result, err := ChangeLimit{Importer: forced, Percent: maxChange}.Import(c.Context(), c.table, opts, entries.All())
	if err == nil && result.Refused != "" {
		err = Errorf(Refused, "import into table %s: %s", c.table, result.Refused)
	}
	logImport(s.Logger, c.table, opts, result, err)
	return result, err
}

// formerImportOptions returns the options in the query. maxChange is for ChangeLimit.Percent.
func formerImportOptions(c *call) (opts tables.ImportOptions, maxChange float64, err error) {
	opts = tables.ImportOptions{Type: c.query("type"), Merge: c.flag("merge"), DryRun: c.flag("dry_run"), Digest: c.query("digest")}
	if way := c.query("way"); way == "watch-file" {
		opts.Way = fsm.WayWatchFile
	} else if way != "" && way != "import" {
		return opts, 0, Errorf(Usage, "way=%q: want import or watch-file", way)
	}
	if digest, _ := hex.DecodeString(opts.Digest); opts.Digest != "" && len(digest) != len(packed.Digest{}) {
		return opts, 0, Errorf(Usage, "digest=%q: want the digest of a table", opts.Digest)
	}
	if text := c.query("max_change"); text != "" {
		if maxChange, err = strconv.ParseFloat(text, 64); err != nil || !(maxChange > 0) {
			return opts, 0, Errorf(Usage, "max_change=%q: want a percentage", text)
		}
	}
	return opts, maxChange, nil
}

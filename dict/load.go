package dict

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"runtime"
	"slices"

	"postraft/dict/budget"
)

// A Source holds the entries of a source text in memory. Their keys are folded, sorted and unique. It is immutable, so
// any goroutine may read it.
//
// The entries are stored one after the other in large blocks, each as
//
//	line, key length, value length (uvarints), key, value
//
// and refs points to them. A full block is never copied again. Loading a million entries of 48 bytes takes 150 MB at most;
// with a slice for each key and value it takes 300 MB, also in an agent that watches a file.
type Source struct {
	blocks    [][]byte
	refs      []entryRef
	bytes     int64
	commented bool // the text has a comment

	annotations []Annotation
}

// An entryRef points to an entry. The upper bits of at are the index of the block, and the lower blockBits bits the
// position in it.
type entryRef struct {
	keyPart uint64 // see sort.go
	at      uint64
}

// entryRefBytes is the size of an entryRef.
const entryRefBytes = 16

// A block of 1 MiB can hold the largest entry. The first blocks are smaller, so that short texts need little memory.
const (
	blockBits     = 20
	firstBlockLen = 4 << 10
)

// add stores an entry and returns its position. index makes the refs later, when the number of entries is known.
func (s *Source) add(e sourceEntry) (at uint64) {
	need := 3*binary.MaxVarintLen32 + len(e.key) + len(e.value)
	last := len(s.blocks) - 1
	if last < 0 || cap(s.blocks[last])-len(s.blocks[last]) < need {
		size := firstBlockLen
		if last >= 0 {
			size = min(2*cap(s.blocks[last]), 1<<blockBits)
		}
		s.blocks = append(s.blocks, make([]byte, 0, max(size, need)))
		last++
	}
	b := s.blocks[last]
	at = uint64(last)<<blockBits + uint64(len(b))
	b = binary.AppendUvarint(b, uint64(e.line))
	b = binary.AppendUvarint(b, uint64(len(e.key)))
	b = binary.AppendUvarint(b, uint64(len(e.value)))
	b = append(b, e.key...)
	s.blocks[last] = append(b, e.value...)
	return at
}

// entry returns the entry at a position, and the position of the next one in the same block.
func (s *Source) entry(at uint64) (e sourceEntry, next uint64) {
	block := s.blocks[at>>blockBits]
	pos := int(at & (1<<blockBits - 1))
	line, n := binary.Uvarint(block[pos:])
	pos += n
	klen, n := binary.Uvarint(block[pos:])
	pos += n
	vlen, n := binary.Uvarint(block[pos:])
	pos += n
	key, value := pos, pos+int(klen)
	end := value + int(vlen)
	return sourceEntry{line: int(line), key: block[key:value:value], value: block[value:end:end]}, at - at&(1<<blockBits-1) + uint64(end)
}

func (s *Source) key(r entryRef) []byte {
	e, _ := s.entry(r.at)
	return e.key
}

// LoadSource reads all of r, which is source text of postmap(1). The error is a *SourceError that lists the bad lines, and
// the lines where a key has another value than on an earlier line. The same entry on two lines is not an error. With
// Lenient the first line of each key counts, as in postmap, and the others are warnings.
func LoadSource(r io.Reader, opts SourceOptions) (source *Source, warnings []Problem, err error) {
	builder := NewSourceBuilder(opts.Memory)
	found := &Diagnostics{Lenient: opts.Lenient}
	builder.MayBeEmpty, err = readSource(opts.Memory.Reader(r, 0), opts, found, func(e sourceEntry) {
		builder.Add(e.line, e.key, e.value)
		if e.note != "" {
			builder.Annotate(Annotation{Key: e.key, Note: e.note})
		}
	})
	if refusal := builder.Finish(); refusal != nil {
		return nil, nil, refusal
	}
	if err != nil {
		if _, isWrongFormat := errors.AsType[*FormatError](err); !isWrongFormat {
			warnings, _ = found.Result()
		}
		return nil, warnings, err
	}
	s := builder.Build(found)
	if warnings, err = found.Result(); err != nil {
		if rules := CheckNoRules(s.All(), s.Len()); rules != nil {
			err = fmt.Errorf("%w; %v", rules, err) // no SourceError: Lenient would not help
		}
		return nil, warnings, err
	}
	return s, warnings, nil
}

// A SourceBuilder makes a Source from the entries of a file. Its zero value is empty.
type SourceBuilder struct {
	// MayBeEmpty says that the file has something besides entries, such as a comment; see Content.IsBlank.
	MayBeEmpty bool

	source Source
	count  int
	memory *budget.Reservation
	input  budget.Input
	err    error // the refusal of the memory budget
}

// NewSourceBuilder returns a builder that is subject to a memory budget. The caller must call Finish before Build.
func NewSourceBuilder(memory *budget.Reservation) *SourceBuilder {
	return &SourceBuilder{memory: memory, input: memory.NewInput()}
}

// Add copies an entry. The key must be folded already, and the entry must pass CheckEntry. Once the memory budget has refused, Add
// drops all entries, and Finish reports that.
func (b *SourceBuilder) Add(line int, key, value []byte) {
	if b.err == nil {
		b.err = b.input.AddEntry(key, value)
	}
	if b.err != nil {
		return
	}
	b.source.add(sourceEntry{line: line, key: key, value: value})
	b.count++
}

// maxAnnotationGrowth limits the room that is made for annotations in advance, which no memory budget has granted.
const maxAnnotationGrowth = 1 << 16

// Annotate copies an annotation, subject to the memory budget like an entry.
func (b *SourceBuilder) Annotate(a Annotation) {
	if b.err == nil {
		b.err = b.input.Add(a.Size())
	}
	if b.err != nil {
		return
	}
	// append grows a long slice by only a quarter, and would copy each annotation five times.
	if count := len(b.source.annotations); count == cap(b.source.annotations) {
		b.source.annotations = slices.Grow(b.source.annotations, min(count, maxAnnotationGrowth))
	}
	b.source.annotations = append(b.source.annotations, a.Clone())
}

// Finish reserves the memory for Build. It fails if the memory budget has refused that or any entry.
func (b *SourceBuilder) Finish() error {
	if b.err != nil {
		return b.err
	}
	return b.memory.Reserve(int64(b.count) * entryRefBytes)
}

// Build returns the Source with the first entry of each key, and reports the others to found. It may be called only once.
func (b *SourceBuilder) Build(found *Diagnostics) *Source {
	source := &b.source
	source.commented = b.MayBeEmpty
	source.index(b.count)
	source.sort()
	source.dedupe(found)
	return source
}

// index sets refs to all n entries, in the order of the text.
func (s *Source) index(n int) {
	s.refs = make([]entryRef, 0, n)
	for i, block := range s.blocks {
		for at, end := uint64(i)<<blockBits, uint64(i)<<blockBits+uint64(len(block)); at < end; {
			s.refs = append(s.refs, entryRef{at: at})
			_, at = s.entry(at)
		}
	}
}

// dedupe keeps the first entry of each key and reports the others. It reports an identical entry only if lenient, as
// postmap does.
func (s *Source) dedupe(found *Diagnostics) {
	kept := s.refs[:0]
	var last sourceEntry
	for r, e := range s.sorted() {
		switch {
		case len(kept) == 0 || !bytes.Equal(last.key, e.key):
			kept, last = append(kept, r), e
			s.bytes += int64(len(e.key)) + int64(len(e.value))
		case found.Lenient:
			found.Warn(e.line, "duplicate key %s: keeping the entry from line %d", quoteShort(e.key), last.line)
		case !bytes.Equal(last.value, e.value):
			found.Warn(e.line, "key %s has a different value on line %d", quoteShort(e.key), last.line)
		}
	}
	s.refs = kept
}

// Len returns the number of entries.
func (s *Source) Len() int { return len(s.refs) }

// Bytes returns the total size of keys and values.
func (s *Source) Bytes() int64 { return s.bytes }

// IsBlank implements Content.
func (s *Source) IsBlank() bool { return len(s.refs) == 0 && len(s.annotations) == 0 && !s.commented }

// Annotations returns the notes and the temporary values, in the order of the text. The caller must not modify them.
func (s *Source) Annotations() []Annotation { return s.annotations }

// All returns the entries, sorted by key. The caller must not modify them.
func (s *Source) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, e := range s.sorted() {
			if !yield(e.key, e.value) {
				return
			}
		}
	}
}

// prefetchBatch is how many entries sorted brings into the CPU's cache at a time.
const prefetchBatch = 64

// sorted yields the refs in order, each with its entry.
//
// The entries of a large Source are scattered over its blocks, so each one misses the CPU's caches. Touching a batch of them first
// lets those misses overlap. With ten million entries that is several times faster than waiting for each.
func (s *Source) sorted() iter.Seq2[entryRef, sourceEntry] {
	return func(yield func(entryRef, sourceEntry) bool) {
		for batch := range slices.Chunk(s.refs, prefetchBatch) {
			s.prefetch(batch)
			for _, r := range batch {
				e, _ := s.entry(r.at)
				if !yield(r, e) {
					return
				}
			}
		}
	}
}

// prefetch reads the first two cache lines of each entry.
func (s *Source) prefetch(refs []entryRef) {
	const cacheLine = 64
	var sum byte
	for _, r := range refs {
		block := s.blocks[r.at>>blockBits]
		pos := int(r.at & (1<<blockBits - 1))
		sum += block[pos] + block[min(pos+cacheLine, len(block)-1)]
	}
	runtime.KeepAlive(sum) // Otherwise the compiler would remove the reads.
}

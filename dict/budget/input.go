package budget

import (
	"io"
	"iter"
)

// entryOverhead is what an entry costs besides its key and value, as in the limit for all tables.
const entryOverhead = 16

// An Input measures one table while it is read into memory. It is not safe for concurrent use. The zero value refuses nothing.
type Input struct {
	memory *Reservation
	bytes  int64
}

// NewInput returns an empty Input.
func (r *Reservation) NewInput() Input {
	return Input{memory: r}
}

// Add reports n more bytes. It fails if the table is too large, or if the heap has outgrown the budget.
func (in *Input) Add(n int) error {
	if in.memory == nil {
		return nil
	}
	before := in.bytes
	in.bytes += int64(n)
	if before/step == in.bytes/step {
		return nil
	}

	if check := in.memory.budget.config.CheckInput; check != nil {
		if err := check(in.bytes); err != nil {
			return in.memory.refuse(err)
		}
	}
	growth := (in.bytes/step - before/step) * step
	// The extra byte makes the reservation ask the budget now.
	return in.memory.grow(growth+1, claim{input: growth})
}

// AddEntry is Add for one entry.
func (in *Input) AddEntry(key, value []byte) error {
	return in.Add(len(key) + len(value) + entryOverhead)
}

// Entries passes on entries until the budget refuses one. The consumer must check Err afterwards, or it would take a part of a
// table for the whole.
func (r *Reservation) Entries(entries iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		input := r.NewInput()
		for key, value := range entries {
			if input.AddEntry(key, value) != nil || !yield(key, value) {
				return
			}
		}
	}
}

// Reader returns a reader that fails once the budget has refused. It reserves the given number of copies of everything that is
// read. Zero copies suit a consumer whose memory grows in small steps.
func (r *Reservation) Reader(source io.Reader, copies int) io.Reader {
	if r == nil {
		return source
	}
	return &reader{
		source: source,
		memory: r,
		copies: int64(copies),
	}
}

type reader struct {
	source io.Reader
	memory *Reservation
	copies int64
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	reserved := r.copies * int64(n)
	if refusal := r.memory.grow(max(reserved, int64(n)), claim{reserved: reserved}); refusal != nil {
		return 0, refusal
	}
	return n, err
}

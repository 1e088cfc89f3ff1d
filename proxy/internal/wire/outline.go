package wire

import "bytes"

const (
	maxOutlineFields    = 16  // names and values; the longest request has 12
	maxOutlineFieldSize = 256 // numbers and the names of raft tables fit
)

// An Outline reads an attribute list that is too long to keep, and retains only the beginning of its first names and values. That is
// enough to send a reply of the right form. The zero value is ready for use.
type Outline struct {
	list      []byte
	fields    int // the number of complete names and values so far
	fieldSize int // the bytes of the current field so far, up to maxOutlineFieldSize
}

// Add reads the next part of the list. Once the list has ended, Add returns its shortened form and the data after it. Until then, both
// results are nil.
func (o *Outline) Add(data []byte) (list, rest []byte) {
	terminator := []byte{0}
	for {
		part, after, isComplete := bytes.Cut(data, terminator)
		part = part[:min(len(part), maxOutlineFieldSize-o.fieldSize)]
		o.retain(part)
		o.fieldSize += len(part)
		if !isComplete {
			return nil, nil
		}

		isName := o.fields%2 == 0
		if isName && o.fieldSize == 0 {
			return appendEnd(o.list), after
		}
		o.retain(terminator)
		o.fields++
		o.fieldSize = 0
		data = after
	}
}

func (o *Outline) retain(data []byte) {
	if o.fields < maxOutlineFields {
		o.list = append(o.list, data...)
	}
}

package api

import (
	"fmt"
	"io"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
)

// Notes and expiries travel in entry streams, as written by fsm.WriteChanges. The old value, which a listing and an upload have no
// other use for, holds the result of dict.Item.EncodeMetadata.

// WriteItems writes a listing that has the notes and the expiries.
func WriteItems(w io.Writer, items iter.Seq2[[]byte, dict.Item]) error {
	return fsm.WriteChanges(w, func(yield func(fsm.Change) bool) {
		for key, item := range items {
			change := fsm.Change{Key: key, New: item.Current().Value}
			if !item.IsPlain() {
				change.Old = item.EncodeMetadata()
			}
			if !yield(change) {
				return
			}
		}
	})
}

// ReadItems calls emit for each item of a listing, with or without notes. The key and the values are valid only during the call.
func ReadItems(r io.Reader, emit func(key []byte, item dict.Item) error) error {
	return fsm.ReadChanges(r, func(change fsm.Change) error {
		if change.New == nil {
			return fmt.Errorf("%w: an entry of the stream has no value", dict.ErrBadSource)
		}
		if change.Old == nil {
			return emit(change.Key, dict.PlainItem(change.New))
		}
		item, err := dict.DecodeItem(change.Old)
		if err != nil {
			return err
		}
		return emit(change.Key, item.WithValue(change.New))
	})
}

// WriteAnnotations writes the stream that precedes the entries in an upload with the parameter "annotated".
func WriteAnnotations(w io.Writer, annotations []dict.Annotation) error {
	return WriteItems(w, func(yield func([]byte, dict.Item) bool) {
		for _, annotation := range annotations {
			item := dict.PlainItem([]byte{})
			if annotation.Value != nil {
				item = dict.Item{}
			}
			if !yield(annotation.Key, annotation.Apply(item)) {
				return
			}
		}
	})
}

// maxAnnotationGrowth limits the room that is made for annotations in advance, which no memory budget has granted.
const maxAnnotationGrowth = 1 << 16

// ReadAnnotations reads what WriteAnnotations has written, subject to a memory budget. See fsm.ReadChanges for how to continue
// reading from r.
func ReadAnnotations(r io.Reader, memory *budget.Reservation) ([]dict.Annotation, error) {
	var annotations []dict.Annotation
	input := memory.NewInput()
	err := ReadItems(r, func(key []byte, item dict.Item) error {
		annotation := dict.Annotation{Key: key, Note: item.Current().Note, Value: item.Temporary.Value, Expires: item.Expires}
		// append grows a large slice by only a quarter, and would copy each annotation about five times.
		if count := len(annotations); count == cap(annotations) {
			annotations = slices.Grow(annotations, min(count, maxAnnotationGrowth))
		}
		annotations = append(annotations, annotation.Clone())
		return input.Add(annotation.Size())
	})
	return annotations, err
}

// EntryDetails are the optional fields of a request that writes an entry.
type EntryDetails struct {
	// Note replaces the note. Nil keeps it, and "" removes it.
	Note *string `json:"note,omitempty"`

	// Expires makes the value temporary; see dict.ParseExpiry. The agent that takes the request resolves it.
	Expires string `json:"expires,omitempty"`
}

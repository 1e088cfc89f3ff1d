package fsm

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
)

// head reads the first frame of a snapshot. It decodes the history in that frame if wantHistory returns true for the index of
// the snapshot, and otherwise returns an empty history. The frame is never in memory as a whole.
func (r *snapshotReader) head(wantHistory func(index uint64) bool) (snapshotHead, decodedHistory, error) {
	length, err := r.next(4)
	if err != nil {
		return snapshotHead{}, decodedHistory{}, err
	}
	payload := &frameReader{
		in:   r,
		left: int64(binary.LittleEndian.Uint32(length)),
		sum:  crc32.Checksum(length, castagnoli),
	}
	var head snapshotHead
	var history decodedHistory
	in := json.NewDecoder(payload)
	in.DisallowUnknownFields()
	jsonErr := in.Decode(&head)
	if jsonErr == nil && wantHistory(head.Index) {
		history = decodeHistory(io.MultiReader(in.Buffered(), payload), head.Index)
	}
	err = payload.finish() // Damage would also explain jsonErr, so it is reported first.
	if err != nil {
		return snapshotHead{}, decodedHistory{}, err
	}
	if jsonErr != nil {
		return snapshotHead{}, decodedHistory{}, r.bad("%v: written by a newer version?", jsonErr)
	}
	return head, history, nil
}

// A frameReader reads the payload of one frame. What it has returned is verified only once finish has succeeded.
type frameReader struct {
	in   *snapshotReader
	left int64  // bytes of the payload
	sum  uint32 // of the frame so far
	err  error  // the first failure, which all later calls return
}

// Read implements io.Reader.
func (f *frameReader) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	if f.left == 0 {
		return 0, io.EOF
	}
	n, err := f.in.r.Read(p[:min(int64(len(p)), f.left)])
	f.in.at += int64(n)
	f.left -= int64(n)
	f.sum = crc32.Update(f.sum, castagnoli, p[:n])
	if err == io.EOF {
		err = f.in.bad("truncated")
	}
	f.err = err
	return n, err
}

// finish skips the rest of the payload and verifies the checksum.
func (f *frameReader) finish() error {
	_, err := io.Copy(io.Discard, f)
	if err != nil {
		return err
	}
	sum, err := f.in.next(4)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(sum) != f.sum {
		return f.in.bad("checksum mismatch")
	}
	return nil
}

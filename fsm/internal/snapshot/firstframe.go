package snapshot

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
)

// Head reads the first frame, which is never in memory as a whole. It decodes the JSON into head, and then calls readAppendix, which
// need not read everything. The results of both are verified only once Head has succeeded.
func (r *Reader) Head(head any, readAppendix func(io.Reader)) error {
	length, err := r.next(numberLen)
	if err != nil {
		return err
	}
	payload := &frameReader{
		reader: r,
		left:   int64(binary.LittleEndian.Uint32(length)),
		sum:    crc32.Checksum(length, castagnoli),
	}
	in := json.NewDecoder(payload)
	jsonErr := decodeHead(in, head)
	if jsonErr == nil {
		readAppendix(io.MultiReader(in.Buffered(), payload))
	}
	// Damage would also explain jsonErr, so it is reported first.
	if err := payload.finish(); err != nil {
		return err
	}
	if jsonErr != nil {
		return r.Invalid("%w", jsonErr)
	}
	return nil
}

// decodeHead decodes the next JSON value. The error is an ErrNewer if an unknown field is all that is wrong with it.
func decodeHead(in *json.Decoder, head any) error {
	var encoded json.RawMessage
	if err := in.Decode(&encoded); err != nil {
		return fmt.Errorf("malformed head: %v", err)
	}
	strict := json.NewDecoder(bytes.NewReader(encoded))
	strict.DisallowUnknownFields()
	strictErr := strict.Decode(head)
	if strictErr == nil {
		return nil
	}
	if err := json.Unmarshal(encoded, head); err != nil {
		return fmt.Errorf("malformed head: %v", err)
	}
	return fmt.Errorf("%w: %v", ErrNewer, strictErr)
}

// A frameReader reads the payload of one frame. What it has returned is verified only once finish has succeeded.
type frameReader struct {
	reader *Reader
	left   int64  // bytes of the payload
	sum    uint32 // of the frame so far
	err    error  // the first failure, which all later calls return
}

// Read implements io.Reader.
func (f *frameReader) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	if f.left == 0 {
		return 0, io.EOF
	}
	n, err := f.reader.in.Read(p[:min(int64(len(p)), f.left)])
	f.reader.at += int64(n)
	f.left -= int64(n)
	f.sum = crc32.Update(f.sum, castagnoli, p[:n])
	if err == io.EOF {
		err = f.reader.Invalid("truncated")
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
	sum, err := f.reader.next(numberLen)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(sum) != f.sum {
		return f.reader.Invalid("checksum mismatch")
	}
	return nil
}

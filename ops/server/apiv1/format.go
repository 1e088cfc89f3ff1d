package apiv1

// A table travels as Postfix source text, as CSV, or as a binary entry stream. This file chooses the format of a request's body and of
// its reply.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/server/gate"
)

const (
	jsonMediaType = "application/json"
	textMediaType = "text/plain"
	tsvMediaType  = "text/tab-separated-values"
)

// queryFormat returns the options of the given names that the query has.
func queryFormat(r *gate.Request, names ...string) (tablefile.Options, error) {
	format := tablefile.Options{Notes: r.Flag("notes")}
	query := r.URL.Query()
	for _, name := range names {
		if !query.Has(name) {
			continue
		}
		if err := format.Set(name, query.Get(name)); err != nil {
			return tablefile.Options{}, api.Errorf(api.Usage, "%s: %v", name, err)
		}
	}
	return format, nil
}

// bodyFormat returns the format of a body with source text or CSV. The query takes precedence over the
// Content-Type. The type text/plain does not declare source text, because clients send it for any file.
func bodyFormat(r *gate.Request) (tablefile.Options, error) {
	format, err := queryFormat(r, "format", "columns", "value", "separator", "header", "encoding", "duplicates", "dates")
	if err != nil {
		return tablefile.Options{}, err
	}
	mediaType, parameters := bodyType(r)
	if format.Format == tablefile.Text || mediaType != api.CSVMediaType && mediaType != tsvMediaType {
		return format, nil
	}

	format.Format = tablefile.CSV
	charset := strings.ToLower(parameters["charset"])
	// Other forms of Unicode need no option: UTF-8 is the default, and plain "utf-16" has a byte order mark.
	needsOption := !strings.HasPrefix(charset, "utf") || charset == "utf-16le" || charset == "utf-16be"
	if charset != "" && needsOption && format.CSV.Encoding == "" {
		if err := format.Set("encoding", charset); err != nil {
			return tablefile.Options{}, api.Errorf(api.Usage, "charset: %v", err)
		}
	}
	return format, nil
}

// hasEntryStream reports whether the body is an entry stream. Any other body is source text or CSV, because clients such as curl
// send a file without a type, or as a form.
func hasEntryStream(r *gate.Request) bool {
	mediaType, _ := bodyType(r)
	return mediaType == api.EntriesMediaType
}

// beginsLikeEntryStream reports whether the first NUL byte of the body ends the first key of an entry stream, or an empty one. A client may
// send such a stream as the body of a diff without naming its type.
func beginsLikeEntryStream(r *gate.Request) bool {
	buffered := bufio.NewReaderSize(r.Body, dict.MaxKeyLen+binary.MaxVarintLen64)
	r.Body = struct {
		io.Reader
		io.Closer
	}{buffered, r.Body}

	start, _ := buffered.Peek(buffered.Size()) // A failure to read recurs when the body is read.
	length, size := binary.Uvarint(start)
	if length == 0 {
		return bytes.Equal(start, []byte{0, 0})
	}
	return size > 0 && length <= dict.MaxKeyLen+1 && bytes.IndexByte(start, 0) == size+int(length)-1
}

// exportFormat returns the format that the query or else the Accept header asks for. It is
// tablefile.Auto if neither asks for an export.
func exportFormat(r *gate.Request) (tablefile.Options, error) {
	format, err := queryFormat(r, "format", "separator")
	if err != nil || format.Format != tablefile.Auto {
		return format, err
	}
	format.Format = acceptedFormat(r)
	return format, nil
}

// acceptedFormat returns the format that the Accept header asks for, or tablefile.Auto.
func acceptedFormat(r *gate.Request) tablefile.Format {
	switch negotiate(r, jsonMediaType, textMediaType, api.CSVMediaType) {
	case api.CSVMediaType:
		return tablefile.CSV
	case textMediaType:
		return tablefile.Text
	default:
		return tablefile.Auto
	}
}

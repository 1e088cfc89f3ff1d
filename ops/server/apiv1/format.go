package apiv1

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"mime"
	"strconv"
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

// bodyType returns the media type of the body in lower case, and its parameters. A missing or invalid type is "".
func bodyType(r *gate.Request) (mediaType string, parameters map[string]string) {
	mediaType, parameters, _ = mime.ParseMediaType(r.Header.Get("Content-Type"))
	return mediaType, parameters
}

// negotiate returns the offered media type that the Accept header prefers; see RFC 9110, section 12.5.1. If the header accepts
// none of them, the result is the first.
func negotiate(r *gate.Request, offers ...string) string {
	ranges := strings.Split(strings.Join(r.Header.Values("Accept"), ","), ",")
	chosen := offers[0]
	var best preference
	for _, offer := range offers {
		current := preferenceFor(offer, ranges)
		if current.quality > 0 && current.exceeds(best) {
			chosen = offer
			best = current
		}
	}
	return chosen
}

// A preference is what one range of an Accept header says about a media type. The zero value means that no range matches.
type preference struct {
	quality   float64
	wildcards int // in the range
	position  int // of the range in the header
}

func (p preference) exceeds(other preference) bool {
	switch {
	case p.quality != other.quality:
		return p.quality > other.quality
	case p.wildcards != other.wildcards:
		return p.wildcards < other.wildcards
	default:
		return p.position < other.position
	}
}

// preferenceFor returns the preference of the most specific range that matches a media type. It ignores invalid ranges.
func preferenceFor(mediaType string, ranges []string) preference {
	mainType, _, _ := strings.Cut(mediaType, "/")
	for wildcards, wanted := range []string{mediaType, mainType + "/*", "*/*"} {
		for position, text := range ranges {
			name, parameters, err := mime.ParseMediaType(text)
			if err != nil || name != wanted {
				continue
			}
			quality, err := strconv.ParseFloat(parameters["q"], 64)
			if err != nil {
				quality = 1
			}
			return preference{quality: quality, wildcards: wildcards, position: position}
		}
	}
	return preference{}
}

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

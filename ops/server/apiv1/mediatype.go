package apiv1

// This file parses the headers Content-Type and Accept. For example, "Accept: text/*;q=0.5, text/csv" prefers CSV to any other text.

import (
	"mime"
	"strconv"
	"strings"

	"postraft/ops/server/gate"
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

package proxy

import (
	"bytes"

	"postraft/dict"
)

// maxShortField is how many bytes of each name and value a shortList keeps. Numbers and names of raft tables fit.
const maxShortField = 256

// A shortList is the outline of an attribute list that is longer than MaxList: its first attributes, cut to maxShortField.
// The outline is enough for the form and the flags of a reply.
type shortList struct {
	text    []byte // in the wire format
	attrs   int    // number of complete attributes in text
	inValue bool   // the next byte belongs to a value, not to a name
	length  int    // bytes of the present name or value so far, at most maxShortField
}

// add takes the next bytes of the list. If the list ends in them, it returns the bytes that follow.
func (l *shortList) add(b []byte) (rest []byte, ended bool) {
	for {
		part, rest, complete := bytes.Cut(b, []byte{0})
		part = part[:min(len(part), maxShortField-l.length)]
		l.length += len(part)
		if complete && l.length == 0 && !l.inValue {
			l.text = appendEnd(l.text)
			return rest, true
		}
		if l.attrs < maxAttrs {
			l.text = append(l.text, part...)
		}
		if !complete {
			return nil, false
		}
		if l.attrs < maxAttrs {
			l.text = append(l.text, 0)
			if l.inValue {
				l.attrs++
			}
		}
		b, l.inValue, l.length = rest, !l.inValue, 0
	}
}

// answerTooLong reads the request that begins in c.in to its end, and answers as if the table were unavailable. Closing the
// connection would make Postfix repeat the request every second, for ever. It returns false if the connection must end.
func (c *conn) answerTooLong() bool {
	var short shortList
	rest, ended := short.add(c.in)
	c.freeInput()
	for !ended {
		c.in = c.in[:0]
		if !c.readRest() {
			return false
		}
		rest, ended = short.add(c.in)
	}
	c.in = append(c.in[:0], rest...)
	c.list.parse(short.text)
	if c.parseRequest() {
		table := dict.TrimProxy(string(c.req.table))
		c.warn("request too long", "", "request for table %q has more than %d bytes: the mail is deferred; "+
			"keep header_size_limit below that, or use the table without proxy:", shortened(table), MaxList)
		c.replyUnavailable(table)
	}
	return true
}

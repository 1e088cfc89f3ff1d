package charset

// This file refuses damaged UTF-16, which the decoder would turn into valid keys and values.
//
// PowerShell saves a list as UTF-16, and "echo team@example.com OK >>list" in another shell then appends ASCII. The decoder reads two of
// those bytes as one character, and returns "整浡敀慸灭敬挮浯传⁋਍" without a line end. That text becomes a part of the entry or the comment
// next to it, and the import loses both addresses.
//
// The check therefore looks at the bytes before they are decoded. UTF-16 writes a zero byte beside each ASCII character, so an address
// without such bytes is in another encoding.

import (
	"io"
	"regexp"

	"postraft/dict"
)

// maxASCIILine is how much of a line in ASCII is examined.
const maxASCIILine = 1024

// tableLine matches a line that has an address, or a domain or a network with a value or a carriage return after it. Just any ASCII
// would not be proof, because the bytes of Chinese text often spell a few letters and a line feed.
var tableLine = regexp.MustCompile(`\w@[\w-]+\.\w\w|\w\.\w+([ \t]+\w|\r$)`)

// A utf16Checker passes on the bytes of a file in UTF-16 of either byte order. It fails with a *dict.FormatError if the file has a line
// in another encoding, or ends in the middle of a character.
type utf16Checker struct {
	file     io.Reader
	lineEnds int    // how many line feeds in UTF-16 have been read
	unit     []byte // the incomplete code unit
	ascii    []byte // the bytes since the last one that cannot be in a line of ASCII
}

// Read implements io.Reader.
func (c *utf16Checker) Read(p []byte) (int, error) {
	n, readErr := c.file.Read(p)
	for _, b := range p[:n] {
		c.unit = append(c.unit, b)
		if len(c.unit) < 2 {
			continue
		}
		if err := c.checkUnit(c.unit[0], c.unit[1]); err != nil {
			return 0, err
		}
		c.unit = c.unit[:0]
	}
	if readErr == io.EOF {
		if err := c.checkEnd(); err != nil {
			return 0, err
		}
	}
	return n, readErr
}

// checkUnit examines the two bytes of a code unit.
func (c *utf16Checker) checkUnit(first, second byte) error {
	if first == 0 || second == 0 {
		if first == '\n' || second == '\n' {
			c.lineEnds++
		}
		c.ascii = c.ascii[:0]
		return nil
	}
	if err := c.checkByte(first); err != nil {
		return err
	}
	return c.checkByte(second)
}

// checkByte examines a byte as if it were ASCII.
func (c *utf16Checker) checkByte(b byte) error {
	if b == '\n' && tableLine.Match(c.ascii) {
		return c.refuse("this line was added in another encoding: add it again in an editor, or save the whole file as UTF-8")
	}
	isText := b >= ' ' && b <= '~' || b == '\t' || b == '\r'
	if !isText {
		c.ascii = c.ascii[:0]
	} else if len(c.ascii) < maxASCIILine {
		c.ascii = append(c.ascii, b)
	}
	return nil
}

// checkEnd examines the last line, which may lack its line feed.
func (c *utf16Checker) checkEnd() error {
	if err := c.checkByte('\n'); err != nil {
		return err
	}
	if len(c.unit) > 0 {
		return c.refuse("ends in the middle of a character: it is cut off, or this line was added in another encoding; export it again")
	}
	return nil
}

func (c *utf16Checker) refuse(cause string) error {
	return &dict.FormatError{Line: c.lineEnds + 1, Cause: "the file is UTF-16, but " + cause}
}

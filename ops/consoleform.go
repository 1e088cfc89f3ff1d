package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"postraft/dict"
)

const (
	maxForm      = 16 << 20 // bytes
	majorityWait = 5 * time.Second
)

// A formError says in whole sentences what is wrong with what was typed.
type formError string

func (e formError) Error() string        { return string(e) }
func (e formError) Is(target error) bool { return target == dict.ErrBadSource }

const errNotUTF8 formError = "Nothing was saved: the text is not UTF-8. Save the file as UTF-8, and choose it again."

// isUTF8 reports whether a page can carry the fields. A browser sends other bytes back as U+FFFD.
func isUTF8(fields url.Values) bool {
	for _, values := range fields {
		if !utf8.ValidString(strings.Join(values, " ")) {
			return false
		}
	}
	return true
}

// readForm fills Form and PostForm. The content of an uploaded file is added to the field text. With the field
// either, the content replaces that text, which the console has put there.
func (c *call) readForm() error {
	if c.Form != nil {
		return nil
	}
	c.Body = http.MaxBytesReader(c.w, c.Body, maxForm)
	// ParseMultipartForm alone reports no error of a form in another encoding, such as one that is too large or was cut off.
	if err := cmp.Or(c.ParseForm(), c.ParseMultipartForm(maxForm)); err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return Errorf(Usage, "the form cannot be read: %v", err).Advise("a form takes at most %d MB", maxForm>>20)
	}
	f, _, err := c.FormFile("file")
	if err != nil {
		return nil
	}
	defer f.Close()
	content, err := io.ReadAll(f)
	text := string(content)
	if typed := c.PostForm.Get("text"); typed != "" && !c.PostForm.Has("either") {
		text = typed + "\n" + text
	}
	c.PostForm.Set("text", text)
	c.Form.Set("text", text)
	return err
}

// field returns what was typed into a field, without blanks around it.
func (c *call) field(name string) string { return strings.TrimSpace(c.Form.Get(name)) }

// number returns the number in a field, or 0.
func (c *call) number(name string) uint64 {
	n, _ := strconv.ParseUint(c.field(name), 10, 64)
	return n
}

// linkWith returns the link to the present page with another value of one parameter.
func (c *call) linkWith(name string, value any) string {
	query := c.URL.Query()
	query.Del("done")
	query.Set(name, fmt.Sprint(value))
	return "?" + query.Encode()
}

// withMajority does work that needs a majority of the voters. The work may take long, but nobody waits long for a majority that
// is missing. A barrier comes first, so that the outcome is unknown only if the majority is lost during the work.
func (s *Server) withMajority(c *call, work func() error) error {
	request := c.Request
	ctx, cancel := context.WithCancel(c.Context())
	var watcher sync.WaitGroup
	defer func() {
		cancel()
		watcher.Wait()
		c.Request = request
	}()
	watcher.Go(func() {
		every(ctx, 200*time.Millisecond, func() {
			if s.staleReason() != "" {
				cancel()
			}
		})
	})
	soon, stop := context.WithTimeout(ctx, majorityWait)
	defer stop()
	if err := c.node.Barrier(soon); err != nil {
		return err
	}
	c.Request = c.WithContext(ctx)
	return work()
}

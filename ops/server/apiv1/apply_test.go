package apiv1

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// emptyDirectory is a multipart body that has only its last boundary.
const emptyDirectory = "\r\n--b--\r\n"

// TestUploadedDirectory_ReadsToTheEnd ensures that the agent does not reply while the client is still sending the end of the body.
func TestUploadedDirectory_ReadsToTheEnd(t *testing.T) {
	rest := strings.NewReader("\r\n")
	body := io.MultiReader(strings.NewReader(emptyDirectory), rest)

	_, _, err := newUploadedDirectory(body, "b").Next()
	if err != io.EOF {
		t.Errorf("got %v, want the end of the directory", err)
	}
	if rest.Len() > 0 {
		t.Errorf("%d bytes of the body were not read", rest.Len())
	}
}

// TestUploadedDirectory_FailureAfterLastBoundary ensures that a complete directory counts, whatever happens to the rest of the body.
func TestUploadedDirectory_FailureAfterLastBoundary(t *testing.T) {
	body := io.MultiReader(strings.NewReader(emptyDirectory), iotest.ErrReader(errors.New("connection reset")))

	_, _, err := newUploadedDirectory(body, "b").Next()
	if err != io.EOF {
		t.Errorf("got %v, want the end of the directory", err)
	}
}

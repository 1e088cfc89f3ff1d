package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"postraft/dict/csvtable"
	"postraft/fsm"
	"postraft/ops/api"
	checks "postraft/ops/check/review"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk"
	"postraft/ops/server/gate"
	"postraft/ops/service"
)

// maxFormBytes limits a form, including an uploaded file.
const maxFormBytes = 16 << 20

// formCopies is the memory for each byte of a form: the body, the decoded field, and the copies that a handler makes.
const formCopies = 5

type request struct {
	*gate.Request
	config *Config

	problems *problemsView // that keep the request's change from being saved; may be nil

	done *confirmation // of the change that has led to this page; may be nil

	hasCorrected bool // a suggested address has been filled in

	isSought func(fsm.Change) bool // selects the entries that a list of changes shows; nil selects all

	// soughtText is a text that every entry which isSought selects contains. It only speeds up the search, and may be empty.
	soughtText string

	domainTables []string // caches the result of listsDomains; nil until then

	workingAddresses workingAddresses // for the deleted entries in a list of changes

	uploadName string // of the uploaded file; empty if there is none
	uploadErr  error  // why that file is not part of the field "text"
}

func (c *console) newRequest(w http.ResponseWriter, r *http.Request) *request {
	req := c.gate.NewRequest(w, r)
	cookie, err := r.Cookie(SessionCookie)
	if err == nil {
		req.SessionCredential = cookie.Value
	}
	return &request{Request: req, config: &c.config}
}

// desk returns the help desk for the caller, whom the gate identifies only after the request has been created.
func (r *request) desk() *helpdesk.Desk {
	return helpdesk.New(r.Session, r.config.Relays)
}

func (r *request) reviewer() checks.Session {
	return r.config.Reviewer.Session(r.Session)
}

func (r *request) isPost() bool {
	return r.Method == http.MethodPost
}

// token returns the caller's token. Before the login, it is the zero Token, which has no rights.
func (r *request) token() api.Token {
	token, _ := r.Session.Caller().Token()
	return token
}

// parseForm fills Form and PostForm, unless that has already happened. The content of an uploaded file becomes part
// of the field "text".
func (r *request) parseForm() error {
	if r.Form != nil {
		return nil
	}
	r.Body = http.MaxBytesReader(r.Writer, r.Body, maxFormBytes)
	memory := r.NewReservation()
	r.LimitBody(memory, formCopies)

	// ParseMultipartForm alone would hide the errors of a URL-encoded form, such as one that is too large.
	err := r.ParseForm()
	if err == nil {
		err = r.ParseMultipartForm(maxFormBytes)
	}
	if refusal := memory.Err(); refusal != nil {
		return refusal
	}
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return api.Errorf(api.Usage, "the form cannot be read: %v; the limit is %d MB", err, maxFormBytes>>20)
	}
	return r.mergeUploadedFile()
}

// mergeUploadedFile appends the content of an uploaded file to the field "text". If the form has the field "either",
// the console itself has filled in that text, and the file replaces it.
func (r *request) mergeUploadedFile() error {
	file, header, err := r.FormFile("file")
	if err != nil {
		return nil // no file was chosen
	}
	defer file.Close()
	content, err := io.ReadAll(file)
	if err != nil {
		return err
	}

	r.uploadName = header.Filename
	content, err = csvtable.ToUTF8(content, r.field("encoding"))
	if err != nil {
		r.uploadErr = wording.FormError(wording.Sentence(err.Error()))
		return nil
	}

	text := string(content)
	typed := r.PostForm.Get("text")
	if typed != "" && !r.PostForm.Has("either") {
		text = typed + "\n" + text
	}
	r.PostForm.Set("text", text)
	r.Form.Set("text", text)
	return nil
}

// field returns a form field or query parameter without surrounding white space.
func (r *request) field(name string) string {
	return strings.TrimSpace(r.Form.Get(name))
}

func (r *request) checked(name string) bool {
	return r.field(name) != ""
}

// number returns a field as a number, or 0 if it is missing or invalid.
func (r *request) number(name string) uint64 {
	number, err := strconv.ParseUint(r.field(name), 10, 64)
	if err != nil {
		return 0
	}
	return number
}

// linkWith returns a link to the current page with another value for one query parameter.
func (r *request) linkWith(name, value string) string {
	query := r.URL.Query()
	query.Del("done") // the confirmation of a change is shown only once
	query.Set(name, value)
	return "?" + query.Encode()
}

// csvMediaType is the type of the spreadsheets that the console offers.
const csvMediaType = api.CSVMediaType + "; charset=utf-8; header=present"

// sendFile answers with a download. The name must need no escaping.
func (r *request) sendFile(name, mediaType string, write func(io.Writer) error) {
	header := r.Writer.Header()
	header.Set("Content-Type", mediaType)
	header.Set("Content-Disposition", `attachment; filename="`+name+`"`)
	r.SendDownload(write)
}

// withQuorum runs a change, and gives up quickly if the cluster has no quorum.
func (r *request) withQuorum(change func(ctx context.Context) (service.Result, error)) (service.Result, error) {
	var result service.Result
	err := r.Session.WithQuorum(r.Context(), func(ctx context.Context) error {
		var err error
		result, err = change(ctx)
		return err
	})
	if err != nil && api.Classify(err).Review != nil {
		r.problems = newProblemsView(r, *api.Classify(err).Review, maxShownProblems)
	}
	return result, err
}

// isValidUTF8 reports whether fields can be embedded in a page. A browser would send any other bytes back as U+FFFD.
func isValidUTF8(fields url.Values) bool {
	for _, values := range fields {
		for _, value := range values {
			if !utf8.ValidString(value) {
				return false
			}
		}
	}
	return true
}

package routing

import (
	"context"
	"crypto/tls"
	"errors"
	"html"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// This file fills in the forms of the console, and reads what its pages say about mail.

const (
	consoleAddress = "127.0.0.1:7953"

	// traceTime is how long the console traces a change before it asks whether an incomplete preview will do.
	traceTime = 20 * time.Second

	// confirmationTraceTime is how long it traces a saved change for the confirmation.
	confirmationTraceTime = 5 * time.Second
)

var (
	hiddenField = regexp.MustCompile(`type="hidden" name="(seen|previewed)" value="([^"]*)"`)
	questionBox = regexp.MustCompile(`(?s)<div class="box warn"><h2>.*?type="checkbox" name="(\w+)"`)
	undoButton  = regexp.MustCompile(`action="[./]*(/[^"]*undo\?[^"]*)"`)

	markup        = regexp.MustCompile(`</?(span|wbr)[^>]*>`)
	mailAddress   = regexp.MustCompile(`[^\s<>,]+@[\w.]*\w`)
	previewedRow  = regexp.MustCompile(`(?s)<td data-label="Mail for">(.*?)<td>([^\n]*)`)
	previewedGain = regexp.MustCompile(`Gains(?: until [^<]*| for a time)?:</strong>([^<]*)`)
	previewedLoss = regexp.MustCompile(`Loses(?: until [^<]*| for a time)?:</strong>([^<]*)`)
)

// A console is a logged-in user of a lab's console.
type console struct {
	lab   *lab
	token string
}

// A submission is what a user has seen on the way through a form.
type submission struct {
	preview      string   // empty if the change took one click
	questions    []string // the names of the checkboxes in the preview
	confirmation confirmation
	undoPath     string
	hasTimedOut  bool // the preview is incomplete after the whole traceTime, and was not confirmed
}

// A confirmation is the top of the page that follows a saved change.
type confirmation struct {
	path        string
	text        string
	hasTimedOut bool // the text is incomplete after the whole confirmationTraceTime
}

// submit sends a form. If the console shows a preview, it ticks each checkbox and confirms. If a busy machine has run out of time for the
// traces of the confirmation, submit loads that page again.
func (c console) submit(path, query string) submission {
	done, isSaved := c.trySubmit(path, query)
	if !isSaved {
		c.lab.t.Fatalf("%s %s is not saved: %s", path, query, done.preview)
	}
	testkit.Within(c.lab.t, testkit.LongPatience, "the confirmation is complete", func() error {
		if done.confirmation.hasTimedOut {
			done.confirmation = c.loadConfirmation(done.confirmation.path)
		}
		if done.confirmation.hasTimedOut {
			return errors.New(done.confirmation.text)
		}
		return nil
	})
	return done
}

// trySubmit is submit for a form that the console may refuse. The preview then has the refusal. It does not wait for a complete
// confirmation, because a busy machine may never trace a large change in time.
func (c console) trySubmit(path, query string) (done submission, isSaved bool) {
	t := c.lab.t
	fields, err := url.ParseQuery(query)
	kit.Must(t, err)

	start := time.Now()
	page, location := c.request(http.MethodPost, path, fields)
	if location == "" {
		done.preview = page
		for name, values := range hiddenFields(page) {
			fields[name] = values
		}
		for _, box := range questionBox.FindAllStringSubmatch(page, -1) {
			done.questions = append(done.questions, box[1])
			fields.Set(box[1], "on")
		}
		if slices.Contains(done.questions, "incomplete") && time.Since(start) >= traceTime {
			return submission{preview: page, hasTimedOut: true}, false
		}
		page, location = c.request(http.MethodPost, path, fields)
	}
	if location == "" {
		return submission{preview: page}, false
	}

	done.confirmation = c.loadConfirmation(location)
	button := undoButton.FindStringSubmatch(done.confirmation.text)
	if button == nil {
		t.Fatalf("%s %s cannot be undone: %s", path, query, done.confirmation.text)
	}
	done.undoPath = html.UnescapeString(button[1])
	return done, true
}

func (c console) loadConfirmation(path string) confirmation {
	start := time.Now()
	text, _, _ := strings.Cut(c.get(path), "<h1>")
	hasTimedOut := strings.Contains(text, "Not all addresses") && time.Since(start) >= confirmationTraceTime
	return confirmation{path: path, text: text, hasTimedOut: hasTimedOut}
}

func (c console) get(path string) string {
	page, _ := c.request(http.MethodGet, path, nil)
	return page
}

// request returns a page, or the path to which the console redirects.
func (c console) request(method, path string, fields url.Values) (page, location string) {
	t := c.lab.t
	transport := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // The certificate is not what is being tested.
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return c.lab.network.dial(netip.MustParseAddr("127.0.0.1"), consoleAddress)
		},
	}
	request, err := http.NewRequest(method, "https://"+consoleAddress+path, strings.NewReader(fields.Encode()))
	kit.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Origin", "https://"+consoleAddress)
	response, err := transport.RoundTrip(request)
	kit.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	kit.Must(t, err)
	if response.StatusCode != http.StatusSeeOther {
		return string(body), ""
	}
	target, err := response.Location()
	kit.Must(t, err)
	return "", target.RequestURI()
}

// hiddenFields returns the fields by which a form identifies what its page has shown.
func hiddenFields(page string) url.Values {
	fields := url.Values{}
	for _, field := range hiddenField.FindAllStringSubmatch(page, -1) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	return fields
}

// previewedDeliveries returns what a preview or a confirmation says about a stranger's mail. It names only the differences from the mail before.
func previewedDeliveries(page string, before deliveries) deliveries {
	said := deliveries{}
	for _, row := range previewedRow.FindAllStringSubmatch(withoutMarkup(page), -1) {
		gains := strings.Join(previewedGain.FindAllString(row[2], -1), " ")
		losses := strings.Join(previewedLoss.FindAllString(row[2], -1), " ")
		for _, address := range withTwins(mailAddress.FindAllString(row[1], -1), row[1]) {
			said[address] = nil
			if !strings.Contains(row[2], "Strangers are refused") {
				said[address] = shifted(before[address], gains, losses)
			}
		}
	}
	return said
}

// shifted returns some recipients with those that one text names, and without those that another does.
func shifted(recipients []string, gains, losses string) []string {
	result := append(missingFrom(mailAddress.FindAllString(losses, -1), recipients), mailAddress.FindAllString(gains, -1)...)
	slices.Sort(result)
	return result
}

// withTwins adds the same users in the site's alias domain, if a text says that they share the claim.
func withTwins(addresses []string, text string) []string {
	if !strings.Contains(text, "Also in old.test") {
		return addresses
	}
	for _, address := range slices.Clone(addresses) {
		user, _, _ := strings.Cut(address, "@")
		addresses = append(addresses, user+"@old.test")
	}
	return addresses
}

func withoutMarkup(page string) string {
	return html.UnescapeString(markup.ReplaceAllString(page, ""))
}

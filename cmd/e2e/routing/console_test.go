package routing

import (
	"context"
	"crypto/tls"
	"html"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"postraft/cmd/internal/kit"
)

// This file fills in the forms of the console, and reads what its pages say about mail.

const consoleAddress = "127.0.0.1:7953"

var (
	hiddenField   = regexp.MustCompile(`type="hidden" name="(seen|previewed)" value="([^"]*)"`)
	questionBox   = regexp.MustCompile(`(?s)<div class="box warn"><h2>.*?type="checkbox" name="(\w+)"`)
	undoButton    = regexp.MustCompile(`action="[./]*(/[^"]*undo\?[^"]*)"`)
	previewedRow  = regexp.MustCompile(`(?s)<tr><td>(\S+)\n<td data-label="Now">.*?<div class="muted">(?:Goes to )?([^<]*)</div>`)
	confirmedMail = regexp.MustCompile(`Mail for (\S+) now (?:goes to |is refused)(.*?)\.(?: After|</p>)`)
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
	confirmation string
	undoPath     string
}

// submit sends a form. If the console shows a preview, it ticks each checkbox and confirms.
func (c console) submit(path, query string) submission {
	t := c.lab.t
	fields, err := url.ParseQuery(query)
	kit.Must(t, err)

	var done submission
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
		page, location = c.request(http.MethodPost, path, fields)
	}
	if location == "" {
		t.Fatalf("%s %s is not saved: %s", path, query, page)
	}

	done.confirmation, _, _ = strings.Cut(c.get(location), "<h1>")
	button := undoButton.FindStringSubmatch(done.confirmation)
	if button == nil {
		t.Fatalf("%s %s cannot be undone: %s", path, query, done.confirmation)
	}
	done.undoPath = html.UnescapeString(button[1])
	return done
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

func previewedDeliveries(page string) deliveries {
	return deliveriesIn(page, previewedRow)
}

func confirmedDeliveries(page string) deliveries {
	return deliveriesIn(page, confirmedMail)
}

// deliveriesIn returns what a page says about a stranger's mail. The groups of the pattern are an address and its recipients.
func deliveriesIn(page string, claim *regexp.Regexp) deliveries {
	said := deliveries{}
	for _, match := range claim.FindAllStringSubmatch(html.UnescapeString(page), -1) {
		said[match[1]] = nil
		if strings.Contains(match[2], "@") && !strings.Contains(match[2], "if a stranger sends it") {
			said[match[1]] = strings.Split(match[2], ", ")
		}
	}
	return said
}

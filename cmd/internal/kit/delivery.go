package kit

import (
	"regexp"
	"strings"
)

// A Delivery is one attempt to deliver a message to one recipient, as the mail log reports it:
//
//	postfix/smtp[71]: 4F2A1: to=<ann@example.com>, relay=mx[192.0.2.1]:25, delay=0.01, dsn=2.0.0, status=sent (250 ok)
type Delivery struct {
	SyslogName string // "postfix"
	Daemon     string // "smtp"
	QueueID    string // "4F2A1"
	Recipient  string // "ann@example.com"
	Status     string // "sent"; others are "deferred" and "bounced"
	Detail     string // "250 ok"
}

var deliveryLine = regexp.MustCompile(`(\S+)/([\w-]+)\[\d+\]: (\w+): to=<(.*?)>,.* status=(\w+) \((.*)\)`)

// ParseDelivery returns the delivery that a line of the mail log reports, or false for any other line.
func ParseDelivery(line string) (Delivery, bool) {
	if !strings.Contains(line, " status=") {
		return Delivery{}, false // This spares most lines the slow pattern.
	}
	match := deliveryLine.FindStringSubmatch(line)
	if match == nil {
		return Delivery{}, false
	}
	return Delivery{
		SyslogName: match[1],
		Daemon:     match[2],
		QueueID:    match[3],
		Recipient:  match[4],
		Status:     match[5],
		Detail:     match[6],
	}, true
}

// Deliveries returns the deliveries in a part of the mail log, in their order.
func Deliveries(log string) []Delivery {
	var deliveries []Delivery
	for line := range strings.Lines(log) {
		if delivery, ok := ParseDelivery(line); ok {
			deliveries = append(deliveries, delivery)
		}
	}
	return deliveries
}

// Runs one Go client library: driver LIBRARY. tests/clients/drivers/driver.py describes the commands.
package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"
)

// A library publishes without waiting. The function that publish returns waits for the library's report.
type library interface {
	connect(address string, config *tls.Config, acknowledged bool) error
	publish(address string, body []byte) func() error
	subscribe(address string) error
	sync() error
	close() error
}

// What the application has seen.
var seen struct {
	sync.Mutex
	errors []string
	isCut  bool
}

var bodies = make(chan []byte, 10000)

// report records an error, and returns whether there was none.
func report(err error) bool {
	seen.Lock()
	defer seen.Unlock()
	if err != nil {
		seen.errors = append(seen.errors, err.Error())
	}
	return err == nil
}

func cut(err error) {
	report(err)
	seen.Lock()
	defer seen.Unlock()
	seen.isCut = true
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func padded(text any, size any) []byte {
	return []byte(text.(string) + strings.Repeat("x", int(size.(float64))-len(text.(string))))
}

func connect(client library, host string, port any, ca any, acknowledged bool) error {
	var config *tls.Config
	if ca != nil {
		config = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: host}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(ca.(string))))
	}
	return client.connect(net.JoinHostPort(host, fmt.Sprint(port)), config, acknowledged)
}

func pipeline(client library, address string, messages []any) (succeeded []string) {
	var results []func() error
	for _, message := range messages {
		results = append(results, client.publish(address, padded(message.([]any)[0], message.([]any)[1])))
	}
	for at, result := range results {
		if report(result()) {
			succeeded = append(succeeded, messages[at].([]any)[0].(string))
		}
	}
	return succeeded
}

func receive(count int, quiet time.Duration) (starts []string) {
	for len(starts) < count {
		select {
		case body := <-bodies:
			starts = append(starts, string(body[:min(20, len(body))]))
		case <-time.After(quiet):
			return starts
		}
	}
	return starts
}

func run(client library, name any, arguments []any) []string {
	switch name {
	case "connect":
		report(connect(client, arguments[0].(string), arguments[1], arguments[2], arguments[3].(bool)))
	case "send":
		report(client.publish(arguments[0].(string), padded(arguments[1], arguments[2]))())
	case "pipeline":
		return pipeline(client, arguments[0].(string), arguments[1].([]any))
	case "subscribe":
		report(client.subscribe(arguments[0].(string)))
	case "receive":
		return receive(int(arguments[0].(float64)), time.Duration(arguments[1].(float64)*float64(time.Second)))
	case "begin_within":
		report(client.(*amqp10).beginWithin(time.Duration(arguments[0].(float64) * float64(time.Second))))
	case "sync":
		report(client.sync())
	case "close":
		report(client.close())
	default:
		panic(name)
	}
	return nil
}

func main() {
	client := map[string]library{"amqp091_go": &amqp091{}, "go_amqp": &amqp10{}, "pahogolang_5": &paho5{}}[os.Args[1]]
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var command []any
		must(0, json.Unmarshal(lines.Bytes(), &command))
		value := run(client, command[0], command[1:])
		seen.Lock()
		answer := map[string]any{"value": value, "errors": append([]string{}, seen.errors...), "cut": seen.isCut}
		seen.errors = nil
		seen.Unlock()
		fmt.Println(string(must(json.Marshal(answer))))
	}
}

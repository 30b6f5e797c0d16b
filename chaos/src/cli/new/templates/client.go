// A client for one node. This one speaks HTTP: replace that with the client library of the store.
// whitewater.go lists the further operations: Cas, Create, Delete and Status.
package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
)

// If the driver is safe for concurrent use and costly to open, ServeShared makes one client for each node.
func main() { Serve(connect) }

type client struct {
	http *http.Client
	url  string
}

// Stay with this node, give up after its timeout, and turn off retries.
func connect(node Node) (*client, error) {
	return &client{&http.Client{Timeout: node.Timeout}, "http://" + node.Address + "/kv/"}, nil
}

func (c *client) Read(key string) (string, bool, error) { return c.request("GET", key, "") }

func (c *client) Write(key, value string) error {
	_, _, err := c.request("PUT", key, value)
	return err
}

func (c *client) request(method, key, body string) (string, bool, error) {
	request, err := http.NewRequest(method, c.url+key, strings.NewReader(body))
	if err != nil {
		return "", false, Fail(err) // only if it was not executed, and never will be
	}
	response, err := c.http.Do(request)
	if err != nil {
		return "", false, err // the outcome is unknown
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == 200:
		return string(text), true, err
	case response.StatusCode == 404 && method == "GET":
		return "", false, err
	}
	return "", false, fmt.Errorf("%d %s", response.StatusCode, text)
}

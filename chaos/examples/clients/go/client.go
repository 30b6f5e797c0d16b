// A client for the JSON gateway of etcd. It is one connection, so it is not shared, and the loop replaces it after an error.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

func main() { Serve(connect) }

type client struct {
	net.Conn
	input *bufio.Reader
	node  Node
}

// The gateway has keys and values in base64, which is how encoding/json treats a []byte.
type object = map[string]any

type reply struct {
	Header struct {
		Member string `json:"member_id"`
	}
	Kvs       []struct{ Value []byte }
	Succeeded bool
	Leader    string
}

func connect(node Node) (*client, error) {
	connection, err := net.DialTimeout("tcp", node.Address, node.Timeout)
	if err != nil {
		return nil, err
	}
	return &client{connection, bufio.NewReader(connection), node}, nil
}

func (c *client) Read(key string) (string, bool, error) {
	got, err := c.post("kv/range", object{"key": []byte(key)})
	if err != nil || len(got.Kvs) == 0 {
		return "", false, err
	}
	return string(got.Kvs[0].Value), true, nil
}

func (c *client) Write(key, value string) error {
	_, err := c.post("kv/put", object{"key": []byte(key), "value": []byte(value)})
	return err
}

func (c *client) Cas(key, expected, value string) (bool, error) {
	return c.putIf(object{"key": []byte(key), "target": "VALUE", "value": []byte(expected)}, key, value)
}

func (c *client) Create(key, value string) (bool, error) {
	return c.putIf(object{"key": []byte(key), "target": "VERSION", "version": 0}, key, value)
}

func (c *client) Delete(key string) error {
	_, err := c.post("kv/deleterange", object{"key": []byte(key)})
	return err
}

// Status has no term: raftTerm is that of the last applied entry, so a new leader shows that of the old one.
func (c *client) Status() (Status, error) {
	got, err := c.post("maintenance/status", object{})
	if got.Leader == got.Header.Member {
		return Status{Role: "leader"}, err
	}
	return Status{Role: "follower"}, err
}

func (c *client) putIf(condition object, key, value string) (bool, error) {
	put := object{"requestPut": object{"key": []byte(key), "value": []byte(value)}}
	got, err := c.post("kv/txn", object{"compare": []object{condition}, "success": []object{put}})
	return got.Succeeded, err
}

func (c *client) post(path string, body object) (got reply, err error) {
	text, err := json.Marshal(body)
	if err != nil {
		return got, Fail(err)
	}
	request, err := http.NewRequest("POST", "http://"+c.node.Address+"/v3/"+path, bytes.NewReader(text))
	if err != nil {
		return got, Fail(err)
	}
	if err = c.SetDeadline(time.Now().Add(c.node.Timeout)); err != nil {
		return got, Disconnected(err)
	}
	// From here on, no error is Fail: even a write that gets "503 request timed out" may be applied later.
	if err = request.Write(c.Conn); err != nil {
		return got, err
	}
	response, err := http.ReadResponse(c.input, request)
	if err != nil {
		return got, err
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return got, err
	}
	if response.StatusCode != 200 {
		return got, fmt.Errorf("%d %s", response.StatusCode, text)
	}
	err = json.Unmarshal(text, &got)
	return got, err
}

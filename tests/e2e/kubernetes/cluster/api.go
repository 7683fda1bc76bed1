package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Object is a JSON object.
type Object = map[string]any

// errGone means that an object does not exist, or that another one has taken its name.
var errGone = errors.New("not found, or in conflict")

func (c *Cluster) open(method, path string, body any) (io.ReadCloser, error) {
	var content []byte
	if body != nil {
		content = must(json.Marshal(body))
	}
	request := must(http.NewRequestWithContext(c.ctx, method, c.server()+path, bytes.NewReader(content)))
	request.Header.Set("Authorization", "Bearer "+adminToken)
	request.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := c.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < 300 {
		return response.Body, nil
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusNotFound || response.StatusCode == http.StatusConflict {
		err = errGone
	}
	return nil, errors.Join(fmt.Errorf("%s %s: %s", method, path, text), err)
}

// Call sends a request to the API server as an administrator. Body and answer may be nil.
func (c *Cluster) Call(method, path string, body, answer any) error {
	stream, err := c.open(method, path, body)
	if err != nil {
		return err
	}
	defer stream.Close()
	if answer == nil {
		_, err = io.Copy(io.Discard, stream)
		return err
	}
	return json.NewDecoder(stream).Decode(answer)
}

// cache has the last known objects of one kind.
type cache[T interface{ key() string }] struct {
	mutex   sync.Mutex
	objects map[string]T
}

func (s *cache[T]) get(namespace, name string) (T, bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	object, found := s.objects[namespace+"/"+name]
	return object, found
}

func (s *cache[T]) all() (all []T) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		all = append(all, s.objects[key])
	}
	return all
}

func (s *cache[T]) follow(c *Cluster, path string) {
	c.every(time.Second, func() error { return s.listAndWatch(c, path) })
}

func (s *cache[T]) listAndWatch(c *Cluster, path string) error {
	var list struct {
		Metadata struct{ ResourceVersion string }
		Items    []T
	}
	if err := c.Call("GET", path, nil, &list); err != nil {
		return err
	}
	s.mutex.Lock()
	s.objects = map[string]T{}
	for _, object := range list.Items {
		s.objects[object.key()] = object
	}
	s.mutex.Unlock()
	stream, err := c.open("GET", path+"?watch=1&resourceVersion="+list.Metadata.ResourceVersion, nil)
	if err != nil {
		return err
	}
	defer stream.Close()
	for decoder := json.NewDecoder(stream); ; {
		var event struct {
			Type   string
			Object T
		}
		if err := decoder.Decode(&event); err != nil || event.Type == "ERROR" {
			return err
		}
		s.mutex.Lock()
		if event.Type == "DELETED" {
			delete(s.objects, event.Object.key())
		} else {
			s.objects[event.Object.key()] = event.Object
		}
		s.mutex.Unlock()
	}
}

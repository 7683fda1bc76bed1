// trace-receiver takes OTLP traces by gRPC and HTTP with the server and the decoder of the OpenTelemetry Collector, and writes
// one line of JSON for each span to standard error.
//
//	trace-receiver GRPC_ADDRESS HTTP_ADDRESS
package main

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"os"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip"
)

type receiver struct {
	ptraceotlp.UnimplementedGRPCServer
}

func (*receiver) Export(_ context.Context, request ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	for _, process := range request.Traces().ResourceSpans().All() {
		for _, scope := range process.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				line, err := json.Marshal(map[string]any{
					"trace":  span.TraceID().String(),
					"id":     span.SpanID().String(),
					"parent": span.ParentSpanID().String(),
					"name":   span.Name(),
					"roles":  process.Resource().Attributes().AsRaw()["ringwood.roles"],
				})
				check(err)
				log.Print(string(line))
			}
		}
	}
	return ptraceotlp.NewExportResponse(), nil
}

func (r *receiver) ServeHTTP(_ http.ResponseWriter, posted *http.Request) {
	var body io.Reader = posted.Body
	if posted.Header.Get("Content-Encoding") == "gzip" {
		plain, err := gzip.NewReader(body)
		check(err)
		body = plain
	}
	message, err := io.ReadAll(body)
	if err != nil {
		// The sender has been killed.
		return
	}
	request := ptraceotlp.NewExportRequest()
	check(request.UnmarshalProto(message))
	_, err = r.Export(posted.Context(), request)
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	log.SetFlags(0)
	listener, err := net.Listen("tcp", os.Args[1])
	check(err)
	server := grpc.NewServer()
	ptraceotlp.RegisterGRPCServer(server, &receiver{})
	go func() { check(server.Serve(listener)) }()
	http.Handle("POST /v1/traces", &receiver{})
	check(http.ListenAndServe(os.Args[2], nil))
}

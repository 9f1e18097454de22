openapi: 3.1.0
info:
  title: Barograph
  version: VERSION
  summary: The HTTP API of a node.
  description: |
    Prometheus' HTTP API, the ways to write, the rule API, and the cluster. Everything is served under `/prometheus` too.
    The page `docs/reference/http-api.md` of the repository explains more.

    With `barograph.access`, each operation needs the role that `docs/reference/access-routes.md` lists. Missing or wrong credentials get 401,
    and a user without the role gets 403. If a tenant label is configured, the header `X-Scope-OrgID` chooses the tenant.
    Requests that only read may name several, as in `a|b`.
  license: {name: Apache-2.0, identifier: Apache-2.0}
servers:
- url: URL
security:
- {}
- users: []
- tokens: []
- certificates: []
tags:
- {name: query, description: PromQL.}
- {name: series, description: 'Series, labels and descriptions of metrics.'}
- {name: write, description: Requests that send samples.}
- {name: read, description: Requests of other servers for samples.}
- {name: rules, description: Rules and alerts.}
- {name: alertmanager, description: 'API v2 of Alertmanager, with additions. Needs `--alertmanager.config.file`.'}
- {name: targets, description: What the nodes scrape.}
- {name: status, description: Information about a node.}
- {name: admin, description: 'Needs `--web.enable-admin-api`.'}
- {name: cluster, description: Every node of a cluster answers these.}
- {name: process, description: 'Health, reload and shutdown.'}

paths:
  /api/v1/query:
    get:
      tags: [query]
      operationId: query
      summary: Evaluates a query at one time.
      parameters:
      - $ref: '#/components/parameters/query'
      - $ref: '#/components/parameters/time'
      - $ref: '#/components/parameters/timeout'
      - $ref: '#/components/parameters/limit'
      - $ref: '#/components/parameters/lookback_delta'
      - $ref: '#/components/parameters/stats'
      - $ref: '#/components/parameters/explain'
      - $ref: '#/components/parameters/pushdown'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      - $ref: '#/components/parameters/use_start_timestamps'
      responses:
        '200': {$ref: '#/components/responses/QueryResult'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [query]
      operationId: queryByForm
      summary: Evaluates a query at one time.
      parameters:
      - $ref: '#/components/parameters/use_start_timestamps'
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [query]
              properties:
                query: {$ref: '#/components/schemas/Query'}
                time: {$ref: '#/components/schemas/Time'}
                timeout: {$ref: '#/components/schemas/Duration'}
                limit: {$ref: '#/components/schemas/Limit'}
                lookback_delta: {$ref: '#/components/schemas/Duration'}
                stats: {$ref: '#/components/schemas/Stats'}
                explain: {$ref: '#/components/schemas/Explain'}
                pushdown: {$ref: '#/components/schemas/Boolean'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                region: {type: string}
      responses:
        '200': {$ref: '#/components/responses/QueryResult'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/query_range:
    get:
      tags: [query]
      operationId: queryRange
      summary: Evaluates a query at each step of a time range.
      parameters:
      - $ref: '#/components/parameters/query'
      - {name: start, in: query, required: true, schema: {$ref: '#/components/schemas/Time'}}
      - {name: end, in: query, required: true, schema: {$ref: '#/components/schemas/Time'}}
      - {name: step, in: query, required: true, schema: {$ref: '#/components/schemas/Duration'}}
      - $ref: '#/components/parameters/timeout'
      - $ref: '#/components/parameters/limit'
      - $ref: '#/components/parameters/lookback_delta'
      - $ref: '#/components/parameters/stats'
      - $ref: '#/components/parameters/explain'
      - $ref: '#/components/parameters/pushdown'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      - $ref: '#/components/parameters/use_start_timestamps'
      responses:
        '200': {$ref: '#/components/responses/QueryResult'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [query]
      operationId: queryRangeByForm
      summary: Evaluates a query at each step of a time range.
      parameters:
      - $ref: '#/components/parameters/use_start_timestamps'
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [query, start, end, step]
              properties:
                query: {$ref: '#/components/schemas/Query'}
                start: {$ref: '#/components/schemas/Time'}
                end: {$ref: '#/components/schemas/Time'}
                step: {$ref: '#/components/schemas/Duration'}
                timeout: {$ref: '#/components/schemas/Duration'}
                limit: {$ref: '#/components/schemas/Limit'}
                lookback_delta: {$ref: '#/components/schemas/Duration'}
                stats: {$ref: '#/components/schemas/Stats'}
                explain: {$ref: '#/components/schemas/Explain'}
                pushdown: {$ref: '#/components/schemas/Boolean'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                region: {type: string}
      responses:
        '200': {$ref: '#/components/responses/QueryResult'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/query_exemplars:
    get:
      tags: [query]
      operationId: queryExemplars
      summary: Returns the exemplars of the series that a query selects.
      parameters:
      - $ref: '#/components/parameters/query'
      - $ref: '#/components/parameters/start'
      - $ref: '#/components/parameters/end'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200': {$ref: '#/components/responses/Exemplars'}
        '204': {description: No series match.}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [query]
      operationId: queryExemplarsByForm
      summary: Returns the exemplars of the series that a query selects.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [query]
              properties:
                query: {$ref: '#/components/schemas/Query'}
                start: {$ref: '#/components/schemas/Time'}
                end: {$ref: '#/components/schemas/Time'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                region: {type: string}
      responses:
        '200': {$ref: '#/components/responses/Exemplars'}
        '204': {description: No series match.}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/format_query:
    get:
      tags: [query]
      operationId: formatQuery
      summary: Returns a query in a readable form.
      parameters:
      - $ref: '#/components/parameters/query'
      responses:
        '200': {$ref: '#/components/responses/Text'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [query]
      operationId: formatQueryByForm
      summary: Returns a query in a readable form.
      requestBody: {$ref: '#/components/requestBodies/Query'}
      responses:
        '200': {$ref: '#/components/responses/Text'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/parse_query:
    get:
      tags: [query]
      operationId: parseQuery
      summary: Returns the syntax tree of a query.
      parameters:
      - $ref: '#/components/parameters/query'
      responses:
        '200': {$ref: '#/components/responses/Tree'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [query]
      operationId: parseQueryByForm
      summary: Returns the syntax tree of a query.
      requestBody: {$ref: '#/components/requestBodies/Query'}
      responses:
        '200': {$ref: '#/components/responses/Tree'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/series:
    get:
      tags: [series]
      operationId: series
      summary: Lists series by their labels.
      parameters:
      - $ref: '#/components/parameters/matches'
      - $ref: '#/components/parameters/start'
      - $ref: '#/components/parameters/end'
      - $ref: '#/components/parameters/limit'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200': {$ref: '#/components/responses/Series'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [series]
      operationId: seriesByForm
      summary: Lists series by their labels.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: ['match[]']
              properties:
                match[]: {$ref: '#/components/schemas/Selectors'}
                start: {$ref: '#/components/schemas/Time'}
                end: {$ref: '#/components/schemas/Time'}
                limit: {$ref: '#/components/schemas/Limit'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                region: {type: string}
      responses:
        '200': {$ref: '#/components/responses/Series'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/labels:
    get:
      tags: [series]
      operationId: labels
      summary: Lists label names.
      parameters:
      - $ref: '#/components/parameters/match'
      - $ref: '#/components/parameters/start'
      - $ref: '#/components/parameters/end'
      - $ref: '#/components/parameters/limit'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200': {$ref: '#/components/responses/Texts'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [series]
      operationId: labelsByForm
      summary: Lists label names.
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                match[]: {$ref: '#/components/schemas/Selectors'}
                start: {$ref: '#/components/schemas/Time'}
                end: {$ref: '#/components/schemas/Time'}
                limit: {$ref: '#/components/schemas/Limit'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                region: {type: string}
      responses:
        '200': {$ref: '#/components/responses/Texts'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/label/{name}/values:
    get:
      tags: [series]
      operationId: labelValues
      summary: Lists the values of a label.
      parameters:
      - name: name
        in: path
        required: true
        description: A label name. One that begins with `U__` is unescaped.
        schema: {type: string}
        example: job
      - $ref: '#/components/parameters/match'
      - $ref: '#/components/parameters/start'
      - $ref: '#/components/parameters/end'
      - $ref: '#/components/parameters/limit'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200': {$ref: '#/components/responses/Texts'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/metadata:
    get:
      tags: [series]
      operationId: metadata
      summary: Returns the type, help and unit of metrics.
      parameters:
      - {name: metric, in: query, description: Only this metric., schema: {type: string}}
      - {name: limit, in: query, description: Number of metrics., schema: {type: integer}}
      - {name: limit_per_metric, in: query, description: Number of descriptions per metric., schema: {type: integer}}
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200':
          description: Descriptions by metric.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      additionalProperties:
                        type: array
                        items: {$ref: '#/components/schemas/Description'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/write:
    post:
      tags: [write]
      operationId: write
      summary: Receives samples by remote write 1.0 or 2.0.
      description: '`/api/v1/push` and `/api/v1/receive` are the same.'
      parameters:
      - $ref: '#/components/parameters/encoding'
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string, contentMediaType: application/x-protobuf}
      responses:
        '204':
          description: All samples are stored, unless relabeling has dropped them.
          headers:
            X-Barograph-Ack: {$ref: '#/components/headers/Ack'}
            X-Barograph-Samples-Dropped: {$ref: '#/components/headers/Dropped'}
            X-Barograph-Exemplars-Dropped: {$ref: '#/components/headers/Dropped'}
            X-Prometheus-Remote-Write-Samples-Written: {description: Only for 2.0., schema: {type: integer}}
            X-Prometheus-Remote-Write-Histograms-Written: {description: Only for 2.0., schema: {type: integer}}
            X-Prometheus-Remote-Write-Exemplars-Written: {description: Only for 2.0., schema: {type: integer}}
        default: {$ref: '#/components/responses/TextError'}
  /api/v1/push:
    post:
      tags: [write]
      operationId: push
      summary: The same as `/api/v1/write`.
      parameters:
      - $ref: '#/components/parameters/encoding'
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string, contentMediaType: application/x-protobuf}
      responses:
        '204': {description: All samples are stored.}
        default: {$ref: '#/components/responses/TextError'}
  /api/v1/receive:
    post:
      tags: [write]
      operationId: receive
      summary: The same as `/api/v1/write`.
      parameters:
      - $ref: '#/components/parameters/encoding'
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string, contentMediaType: application/x-protobuf}
      responses:
        '204': {description: All samples are stored.}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/import/chunks:
    get:
      tags: [write]
      operationId: importTarget
      summary: Describes which chunks the cluster accepts. Fails with 501 until all nodes support the import of chunks.
      parameters:
      - {name: since, in: query, description: The `time` of an earlier response. It asks for `sizeCut`., schema: {type: integer}}
      responses:
        '200':
          description: The cluster's ID and limits. Times are Unix milliseconds.
          content:
            application/json:
              schema:
                type: object
                properties:
                  status: {type: string}
                  data:
                    type: object
                    properties:
                      clusterId: {type: string}
                      time: {type: integer, description: The cluster's time.}
                      sizeCut:
                        description: Size limits have deleted the samples before this time since `since`, or are about to.
                        type: object
                        properties: {before: {type: integer}, provisional: {type: boolean, description: Downsampling may yet make room.}}
                      oldest: {type: integer, description: Older samples are rejected.}
                      newest: {type: integer, description: Newer samples are rejected.}
                      oldestRaw: {type: integer, description: Older samples are downsampled.}
                      retention: {type: string}
                      maxBodyBytes: {type: integer}
                      textAsChunks: {type: boolean, description: The samples of a text import may be sent as chunks.}
                      checksReceived: {type: boolean, description: The header Barograph-Received is supported.}
                      forcedLabels: {type: array, items: {type: string}, description: The names of the labels that the user's scope adds.}
                      hidesRules: {type: boolean, description: There are retention rules that the user may not see.}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [write]
      operationId: importChunks
      summary: Imports encoded chunks and windows. Samples that the cluster already has are not stored again.
      description: '`barograph import` and `barograph restore` call it. The body is one bundle, which storage/bundle defines.'
      parameters:
      - name: Barograph-Received
        in: header
        description: The samples have been sent as text or by remote write before, so the series are relabeled in the same way.
        schema: {enum: ['true']}
      requestBody:
        required: true
        content:
          application/vnd.barograph.bundle: {schema: {type: string, contentMediaType: application/octet-stream}}
      responses:
        '200':
          description: A quorum of replicas has all samples.
          content:
            application/json: {schema: {$ref: '#/components/schemas/ChunkImport'}}
        default:
          description: With `data`, some samples were rejected and the rest is stored. Otherwise the request is invalid (4xx), or can be repeated later (429, 503).
          content:
            application/json: {schema: {$ref: '#/components/schemas/ChunkImport'}}
  /api/v1/import/catalog:
    post:
      tags: [write]
      operationId: importCatalog
      summary: Adds the rule groups, pushed groups and metadata of a backup or snapshot that the cluster lacks.
      description: '`barograph restore` and `barograph import` call it after the samples. docs/internals/formats/catalog.md defines the body.'
      parameters:
      - {name: Content-Encoding, in: header, description: Without it the body is not compressed., schema: {enum: [gzip, zstd]}}
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
      responses:
        '200':
          description: The numbers of added, skipped and rejected entries, and the reasons for the first 100 rejections.
          content:
            application/json:
              schema:
                type: object
                properties:
                  ruleGroups: {$ref: '#/components/schemas/CatalogCounts'}
                  pushedGroups: {$ref: '#/components/schemas/CatalogCounts'}
                  alerting: {$ref: '#/components/schemas/CatalogCounts'}
                  metadata: {$ref: '#/components/schemas/CatalogCounts'}
                  rejections:
                    type: array
                    items: {type: object, properties: {kind: {type: string}, name: {type: string}, reason: {type: string}}}
        default:
          description: The request is invalid (4xx), or can be repeated later (429, 503).
          content:
            text/plain: {schema: {type: string}}
  /api/v1/import/prometheus:
    post:
      tags: [write]
      operationId: importText
      summary: Imports samples in the text format or OpenMetrics.
      parameters:
      - {name: placeholders, in: query, description: 'Skip lines that are only `#`, also in OpenMetrics.', schema: {type: boolean}}
      requestBody:
        required: true
        content:
          text/plain: {schema: {type: string}}
          application/openmetrics-text: {schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/Imported'}
        default: {$ref: '#/components/responses/Imported'}

  /api/v1/otlp/v1/metrics:
    post:
      tags: [write]
      operationId: otlp
      summary: Receives metrics by OTLP.
      description: '`/otlp/v1/metrics` is the same.'
      parameters:
      - {name: Content-Encoding, in: header, description: Without it the body is not compressed., schema: {enum: [gzip, zstd, snappy]}}
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string, contentMediaType: application/x-protobuf}
          application/json:
            schema: {type: object, properties: {resourceMetrics: {type: array}}}
      responses:
        '200': {$ref: '#/components/responses/Exported'}
        default: {$ref: '#/components/responses/NotExported'}
  /otlp/v1/metrics:
    post:
      tags: [write]
      operationId: otlpShort
      summary: The same as `/api/v1/otlp/v1/metrics`.
      parameters:
      - {name: Content-Encoding, in: header, description: Without it the body is not compressed., schema: {enum: [gzip, zstd, snappy]}}
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string, contentMediaType: application/x-protobuf}
          application/json:
            schema: {type: object, properties: {resourceMetrics: {type: array}}}
      responses:
        '200': {$ref: '#/components/responses/Exported'}
        default: {$ref: '#/components/responses/NotExported'}

  /metrics/{group}:
    parameters:
    - name: group
      in: path
      required: true
      description: 'The labels of the group: `job/JOB`, then `NAME/VALUE` for each further label. The slashes are part of it, and not escaped.'
      schema: {type: string}
    put:
      tags: [write]
      operationId: putGroup
      summary: Replaces all metrics of a group.
      description: Like a Pushgateway. The body is in the text format or protobuf.
      requestBody: {$ref: '#/components/requestBodies/Pushed'}
      responses:
        '200': {$ref: '#/components/responses/Pushed'}
        default: {$ref: '#/components/responses/TextError'}
    post:
      tags: [write]
      operationId: postGroup
      summary: Replaces the metrics of a group that have the same names.
      requestBody: {$ref: '#/components/requestBodies/Pushed'}
      responses:
        '200': {$ref: '#/components/responses/Pushed'}
        default: {$ref: '#/components/responses/TextError'}
    delete:
      tags: [write]
      operationId: deleteGroup
      summary: Deletes a group.
      responses:
        '202': {$ref: '#/components/responses/Empty'}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/read:
    post:
      tags: [read]
      operationId: read
      summary: Answers Prometheus' remote read.
      parameters:
      - $ref: '#/components/parameters/encoding'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string, contentMediaType: application/x-protobuf}
      responses:
        '200':
          description: 'Samples, or chunks if the request prefers them.'
          content:
            application/x-protobuf:
              schema: {type: string, contentMediaType: application/x-protobuf}
            application/x-streamed-protobuf:
              schema: {type: string, contentMediaType: application/x-streamed-protobuf}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/export/chunks:
    get:
      tags: [read]
      operationId: exportChunks
      summary: Returns series with their stored chunks and downsampled windows, for `barograph export`.
      parameters:
      - $ref: '#/components/parameters/match'
      - $ref: '#/components/parameters/start'
      - $ref: '#/components/parameters/end'
      - {name: shards, in: query, description: Into how many shards the series are divided. A power of two., schema: {type: integer, minimum: 1, maximum: 65536, default: 1}}
      - {name: shard, in: query, description: Which of these shards is returned., schema: {type: integer, minimum: 0, default: 0}}
      responses:
        '200':
          description: One bundle. If the series do not fit into one, the status is 422.
          headers:
            X-Barograph-Coverage: {description: A summary of the Coverage as JSON., schema: {type: string}}
            X-Barograph-Checksum: {description: The CRC-32C of the body in hexadecimal., schema: {type: string}}
            X-Barograph-Missing: {description: Present if samples of the time range have been lost., schema: {type: string}}
          content:
            application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/region:
    post:
      tags: [read]
      operationId: answerRegion
      summary: Answers a node of another region. Its messages are for nodes only.
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
      responses:
        '200':
          description: A stream of messages.
          content:
            application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/region/follow:
    post:
      tags: [read]
      operationId: answerCopy
      summary: Answers a node of a copy of this region. Its messages are for nodes only.
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
      responses:
        '200':
          description: A stream of messages.
          content:
            application/octet-stream: {schema: {type: string, contentMediaType: application/octet-stream}}
        default: {$ref: '#/components/responses/TextError'}
  /api/v1/region/site:
    post:
      tags: [read]
      operationId: answerSite
      summary: Tells another site of this region the role and term of this one. It changes nothing, and is for nodes only.
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object}}
      responses:
        '200':
          description: The status of the site, as docs/internals/formats/follow.md describes it.
          content:
            application/json: {schema: {type: object, patternProperties: {'.': {}}}}
        default: {$ref: '#/components/responses/TextError'}

  /federate:
    get:
      tags: [read]
      operationId: federate
      summary: Returns the last sample of each selected series in a format for scrapes.
      parameters:
      - $ref: '#/components/parameters/matches'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200':
          description: Samples in a format from `Accept`.
          content:
            text/plain: {schema: {type: string}}
            application/vnd.google.protobuf: {schema: {type: string, contentMediaType: application/vnd.google.protobuf}}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/rules:
    get:
      tags: [rules]
      operationId: rules
      summary: Lists rules with their alerts and the result of their last evaluation.
      parameters:
      - {name: type, in: query, description: Only rules of this kind., schema: {enum: [alert, record]}}
      - {name: 'rule_name[]', in: query, schema: {$ref: '#/components/schemas/Names'}}
      - {name: 'rule_group[]', in: query, schema: {$ref: '#/components/schemas/Names'}}
      - {name: 'file[]', in: query, schema: {$ref: '#/components/schemas/Names'}}
      - {name: 'match[]', in: query, description: Selectors for the labels of rules., schema: {$ref: '#/components/schemas/Selectors'}}
      - $ref: '#/components/parameters/owner'
      - $ref: '#/components/parameters/sentLabels'
      - {name: exclude_alerts, in: query, schema: {$ref: '#/components/schemas/Boolean'}}
      - {name: check_selectors, in: query, description: Adds a `warning` to the rules that select nothing., schema: {$ref: '#/components/schemas/Boolean'}}
      - {name: group_limit, in: query, description: Maximum number of groups., schema: {type: integer, minimum: 1}}
      - {name: group_next_token, in: query, description: '`groupNextToken` of the previous response.', schema: {type: string}}
      responses:
        '200':
          description: Groups of rules.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [groups]
                      properties:
                        groups: {type: array, items: {$ref: '#/components/schemas/RuleGroup'}}
                        groupNextToken: {type: string}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/rules/backtest:
    post:
      tags: [rules]
      operationId: backtest
      summary: Reports when an alerting rule would have fired. It stores nothing and notifies nobody.
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                file: {type: string, description: 'With `rule_group` and `rule_name`, an existing rule. The other parameters override its settings.'}
                rule_group: {type: string}
                rule_name: {type: string}
                rule_index: {type: integer, minimum: 0, description: Selects among several alerting rules of that name.}
                owner: {type: string, description: The owner of the group. It is ignored for users with a scope.}
                expr: {$ref: '#/components/schemas/Query'}
                for: {$ref: '#/components/schemas/Duration'}
                keep_firing_for: {$ref: '#/components/schemas/Duration'}
                interval: {$ref: '#/components/schemas/Duration'}
                query_offset: {$ref: '#/components/schemas/Duration'}
                'label[]': {type: array, items: {type: string}, description: '`name=template`. It replaces all labels of the rule.'}
                global: {$ref: '#/components/schemas/Boolean'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                start: {$ref: '#/components/schemas/Time'}
                end: {$ref: '#/components/schemas/Time'}
      responses:
        '200':
          description: 'One JSON object per line: reports of progress, and then the usual envelope, which may be an error.'
          content:
            application/x-ndjson: {}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/alerts:
    get:
      tags: [rules]
      operationId: alerts
      summary: Lists pending and firing alerts.
      parameters:
      - $ref: '#/components/parameters/sentLabels'
      - $ref: '#/components/parameters/owner'
      responses:
        '200':
          description: Alerts.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [alerts]
                      properties:
                        alerts: {type: array, items: {$ref: '#/components/schemas/Alert'}}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/alertmanagers:
    get:
      tags: [rules]
      operationId: alertmanagers
      summary: Lists the Alertmanagers that the node sends alerts to.
      responses:
        '200':
          description: Alertmanagers.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [activeAlertmanagers, droppedAlertmanagers]
                      properties:
                        activeAlertmanagers: {type: array, items: {$ref: '#/components/schemas/Alertmanager'}}
                        droppedAlertmanagers: {type: array, items: {$ref: '#/components/schemas/Alertmanager'}}
        default: {$ref: '#/components/responses/Error'}

  /config/v1/rules:
    get:
      tags: [rules]
      operationId: managedRules
      summary: Returns the caller's groups of the rule API by namespace.
      parameters:
      - $ref: '#/components/parameters/owner'
      responses:
        '200': {$ref: '#/components/responses/YAML'}
        default: {$ref: '#/components/responses/TextError'}
  /config/v1/rules/{namespace}:
    parameters:
    - $ref: '#/components/parameters/owner'
    - $ref: '#/components/parameters/namespace'
    get:
      tags: [rules]
      operationId: managedNamespace
      summary: Returns the groups of a namespace.
      responses:
        '200': {$ref: '#/components/responses/YAML'}
        default: {$ref: '#/components/responses/TextError'}
    post:
      tags: [rules]
      operationId: setGroup
      summary: Adds a group, or replaces the one with the same name.
      parameters:
      - name: global
        in: query
        description: Whether the group is evaluated over all regions. Without it, a new group is local, and an existing one keeps its setting.
        schema: {type: boolean}
      - name: partial_response
        in: query
        description: With global, evaluates the group over the regions that respond, instead of failing if one is missing.
        schema: {type: boolean, default: false}
      requestBody:
        required: true
        content:
          application/yaml: {schema: {description: 'A group as in a rule file.', type: object}}
      responses:
        '202': {$ref: '#/components/responses/Accepted'}
        default: {$ref: '#/components/responses/TextError'}
    delete:
      tags: [rules]
      operationId: removeNamespace
      summary: Deletes all groups of a namespace.
      responses:
        '202': {$ref: '#/components/responses/Accepted'}
        default: {$ref: '#/components/responses/TextError'}
  /config/v1/rules/{namespace}/{group}:
    parameters:
    - $ref: '#/components/parameters/owner'
    - $ref: '#/components/parameters/namespace'
    - {name: group, in: path, required: true, schema: {type: string}}
    get:
      tags: [rules]
      operationId: managedGroup
      summary: Returns a group.
      responses:
        '200': {$ref: '#/components/responses/YAML'}
        default: {$ref: '#/components/responses/TextError'}
    delete:
      tags: [rules]
      operationId: removeGroup
      summary: Deletes a group.
      responses:
        '202': {$ref: '#/components/responses/Accepted'}
        default: {$ref: '#/components/responses/TextError'}

  /api/v1/targets:
    get:
      tags: [targets]
      operationId: targets
      summary: Lists targets.
      parameters:
      - {name: state, in: query, schema: {enum: [active, dropped, any]}}
      - {name: scrapePool, in: query, schema: {type: string}}
      - {name: exclude_discovered_labels, in: query, description: 'Leaves `discoveredLabels` of active targets empty, which is faster.', schema: {$ref: '#/components/schemas/Boolean'}}
      responses:
        '200':
          description: Targets.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [activeTargets, droppedTargets, droppedTargetCounts]
                      properties:
                        activeTargets: {type: array, items: {$ref: '#/components/schemas/Target'}}
                        droppedTargets: {type: array, items: {$ref: '#/components/schemas/DroppedTarget'}}
                        droppedTargetCounts: {type: [object, 'null'], description: By scrape pool., additionalProperties: {type: integer}}
                        invalidTargets: {type: array, description: 'Discovered targets that cannot be scraped, whatever the `state`. It is missing if there are none.', items: {$ref: '#/components/schemas/InvalidTarget'}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/targets/metadata:
    get:
      tags: [targets]
      operationId: targetsMetadata
      summary: Lists the metadata of metrics that targets expose.
      parameters:
      - {name: match_target, in: query, description: A selector for the labels of targets., schema: {type: string}}
      - {name: metric, in: query, schema: {type: string}}
      - {name: limit, in: query, schema: {type: integer}}
      responses:
        '200':
          description: Metadata with its targets.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: array
                      items:
                        allOf:
                        - $ref: '#/components/schemas/Description'
                        - required: [target]
                          properties:
                            target: {$ref: '#/components/schemas/Labels'}
                            metric: {type: string, description: Missing if the request has a metric.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/targets/relabel_steps:
    get:
      tags: [targets]
      operationId: relabelSteps
      summary: Shows how each relabeling rule of a scrape pool changes some labels.
      parameters:
      - $ref: '#/components/parameters/scrapePool'
      - {name: labels, in: query, required: true, description: A JSON object., schema: {type: string}}
      responses:
        '200':
          description: Steps.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [steps]
                      properties:
                        steps:
                          type: array
                          items:
                            type: object
                            required: [rule, output, keep]
                            properties:
                              rule: {type: object, additionalProperties: true}
                              output: {$ref: '#/components/schemas/Labels'}
                              keep: {type: boolean}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/scrape_pools:
    get:
      tags: [targets]
      operationId: scrapePools
      summary: Lists scrape pools.
      responses:
        '200':
          description: Names.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [scrapePools]
                      properties:
                        scrapePools: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/scrape_pools/config:
    get:
      tags: [targets]
      operationId: scrapePoolConfig
      summary: Returns the configuration of a scrape pool.
      parameters:
      - $ref: '#/components/parameters/scrapePool'
      responses:
        '200': {$ref: '#/components/responses/Config'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/status/config:
    get:
      tags: [status]
      operationId: statusConfig
      summary: Returns the configuration without secrets.
      responses:
        '200': {$ref: '#/components/responses/Config'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/flags:
    get:
      tags: [status]
      operationId: statusFlags
      summary: Returns the values in force by the names of their flags.
      parameters:
      - {name: changed, in: query, description: Only flags whose values differ from their defaults., schema: {type: boolean}}
      responses:
        '200':
          description: Flags.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {type: object, additionalProperties: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/runtimeinfo:
    get:
      tags: [status]
      operationId: statusRuntime
      summary: Returns information about the process.
      responses:
        '200':
          description: The process.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/RuntimeInfo'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/buildinfo:
    get:
      tags: [status]
      operationId: statusBuild
      summary: Returns the version of the program.
      responses:
        '200':
          description: The program.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/BuildInfo'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/tsdb:
    get:
      tags: [status]
      operationId: statusTSDB
      summary: Lists the metrics and labels with most series and memory.
      parameters:
      - {name: limit, in: query, description: Entries of each ranking., schema: {type: integer, minimum: 1, maximum: 50000, default: 10}}
      - {name: 'match[]', in: query, description: Only matching series are counted., schema: {type: string}}
      - {name: day, in: query, description: 'A day in UTC, such as 2026-11-22. Series with samples on that day are counted instead of those in memory.', schema: {type: string, format: date}}
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200':
          description: Numbers of series. Chunks are only counted without a selector and a day.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/TSDBStatus'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/tsdb/blocks:
    get:
      tags: [status]
      operationId: statusBlocks
      summary: Lists the parts on disk in the format of Prometheus' blocks.
      parameters:
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200':
          description: Parts.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [blocks]
                      properties:
                        blocks: {type: array, items: {$ref: '#/components/schemas/Block'}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/active_queries:
    get:
      tags: [status]
      operationId: activeQueries
      summary: 'Lists the running and waiting queries of all nodes, the oldest first.'
      responses:
        '200':
          description: Queries. A warning names nodes that did not answer.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {type: array, items: {$ref: '#/components/schemas/RunningQuery'}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/expensive_queries:
    get:
      tags: [status]
      operationId: expensiveQueries
      summary: Lists the 100 queries that were evaluated longest in the last hour, with their repetitions on all nodes.
      responses:
        '200':
          description: Queries. A warning names nodes that did not answer.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {type: array, items: {$ref: '#/components/schemas/ExpensiveQuery'}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/empty:
    get:
      tags: [status]
      operationId: statusEmpty
      summary: Explains why a query has an empty result.
      parameters:
      - $ref: '#/components/parameters/query'
      - {name: start, in: query, description: 'First time. Default: the end.', schema: {$ref: '#/components/schemas/Time'}}
      - {name: end, in: query, description: 'Last time. Default: now.', schema: {$ref: '#/components/schemas/Time'}}
      - {name: step, in: query, description: 'Time between two points. Default: a 250th of the range.', schema: {$ref: '#/components/schemas/Duration'}}
      - $ref: '#/components/parameters/timeout'
      - $ref: '#/components/parameters/lookback_delta'
      - $ref: '#/components/parameters/partial_response'
      - $ref: '#/components/parameters/region'
      - $ref: '#/components/parameters/extra_label'
      - $ref: '#/components/parameters/extra_filters'
      responses:
        '200': {$ref: '#/components/responses/EmptyReasons'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [status]
      operationId: statusEmptyByForm
      summary: Explains why a query has an empty result.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [query]
              properties:
                query: {$ref: '#/components/schemas/Query'}
                start: {$ref: '#/components/schemas/Time'}
                end: {$ref: '#/components/schemas/Time'}
                step: {$ref: '#/components/schemas/Duration'}
                timeout: {$ref: '#/components/schemas/Duration'}
                lookback_delta: {$ref: '#/components/schemas/Duration'}
                partial_response: {$ref: '#/components/schemas/Boolean'}
                region: {type: string}
      responses:
        '200': {$ref: '#/components/responses/EmptyReasons'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/usage:
    get:
      tags: [status]
      operationId: statusUsage
      summary: Says which metrics are read, and suggests rules that drop the others.
      parameters:
      - {name: window, in: query, description: 'How far back queries count. No metric is unused until they have been counted for a day, or for a shorter window. Default: 90d.', schema: {type: string}}
      - {name: limit, in: query, description: 'Number of metrics to list. Default: 1000.', schema: {type: integer, minimum: 1, maximum: 50000}}
      - {name: search, in: query, description: 'Limits the list and the rules to metrics with this text in a name, in any case.', schema: {type: string}}
      responses:
        '200':
          description: The report.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/UsageReport'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [status]
      operationId: statusUsageByForm
      summary: Says which metrics are read, and suggests rules that drop the others.
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                window: {type: string}
                limit: {type: string}
                search: {type: string}
      responses:
        '200':
          description: The report.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/UsageReport'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/retention:
    get:
      tags: [status]
      operationId: retentionStatus
      summary: Returns the retention rules in force, and those that are pending.
      responses:
        '200':
          description: The status.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/RetentionStatus'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/retention/preview:
    post:
      tags: [status]
      operationId: previewRetention
      summary: Says what a list of retention rules would delete. It changes nothing.
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                'match[]': {type: array, items: {type: string}, description: The selector of each rule.}
                'keep[]': {type: array, items: {type: string}, description: The retention of each rule.}
      responses:
        '200':
          description: The preview.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/RetentionPreview'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/walreplay:
    get:
      tags: [status]
      operationId: statusWALReplay
      summary: Returns the progress of reading the log at the start.
      responses:
        '200':
          description: Segments of the log.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [min, max, current]
                      properties:
                        min: {type: integer}
                        max: {type: integer}
                        current: {type: integer}
                        percent: {type: integer, description: How much of the checkpoint and the log has been read. Only during the replay.}
                        remainingSeconds: {type: integer, description: An estimate. Only during the replay.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/self_metrics:
    get:
      tags: [status]
      operationId: selfMetrics
      summary: Returns the node's own metrics.
      parameters:
      - {name: metric_name_pattern, in: query, description: A regular expression for whole names., schema: {type: string}}
      responses:
        '200':
          description: Families of metrics.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {type: array, items: {type: object, additionalProperties: true}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/features:
    get:
      tags: [status]
      operationId: features
      summary: Lists the features that are on.
      responses:
        '200':
          description: By category and name.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {type: object, additionalProperties: {type: object, additionalProperties: {type: boolean}}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/user:
    get:
      tags: [status]
      operationId: user
      summary: 'Returns the identity and permissions of the caller. It needs no role, and is also available while the node starts.'
      responses:
        '200':
          description: The caller.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [enabled, name, roles, scope, tenant, limits]
                      properties:
                        enabled: {type: boolean, description: 'Whether the node has `barograph.access`. Without it, the caller has all roles and no name.'}
                        name: {type: string, description: '`anonymous` for a request without credentials.'}
                        roles: {type: array, items: {enum: [read, write, rules, alerts, silences, copy, admin]}, description: Includes the roles that `admin` implies.}
                        scope: {type: string, description: A selector for the series that the caller may access. It is empty if there is no restriction.}
                        tenant: {type: string, description: 'The tenant of this request, if any.'}
                        tenants: {type: array, items: {type: string}, description: The values that `X-Scope-OrgID` may have.}
                        limits:
                          type: object
                          properties:
                            active_series: {type: integer}
                            samples_per_second: {type: integer}
                            concurrent_queries: {type: integer}
                        routes: {type: array, items: {type: string}, description: The methods and paths that the caller may use. It is missing without access control.}
                        site:
                          type: object
                          description: Where the node belongs. It is missing for callers without any role.
                          required: [node, region]
                          properties: {cluster: {type: string}, node: {type: string}, region: {type: string}, standby: {type: boolean}, secondary: {type: boolean}}
                        regions: {type: array, items: {type: string}, description: 'The regions that the caller may query, beginning with this one. It is missing if there is no choice.'}
                        retention:
                          type: object
                          required: [rawSeconds]
                          properties:
                            rawSeconds: {type: number}
                            tiers:
                              type: array
                              description: The downsampled tiers, from the finest to the coarsest.
                              items: {type: object, required: [resolutionSeconds, seconds], properties: {resolutionSeconds: {type: number}, seconds: {type: number}}}
                        alertmanagerUrl: {type: string, description: Where browsers reach Alertmanager.}
                        notifies: {type: boolean, description: The node has the built-in Alertmanager.}
                        adminApi: {type: boolean, description: The node was started with --web.enable-admin-api.}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/status/problems:
    get:
      tags: [status]
      operationId: problems
      summary: 'Lists the problems of the nodes and how to fix them, the most severe first. Also available while the node starts.'
      responses:
        '200':
          description: Problems.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [problems]
                      properties:
                        problems:
                          type: array
                          items:
                            type: object
                            required: [id, severity, since, node, text, mend, command]
                            properties:
                              id: {type: string, description: Stays the same in later versions.}
                              severity: {enum: [critical, warning, info]}
                              since: {type: string, format: date-time}
                              node: {type: string, description: Empty for a problem of the whole cluster.}
                              text: {type: string, description: The problem.}
                              mend: {type: string, description: What to do about it.}
                              command: {type: string, description: 'A shell command to append to `mend`, or empty.'}
                              muted: {type: boolean, description: 'Set if `barograph.problems.mute` has the ID. The severity is then `info`.'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/remote_write:
    get:
      tags: [status]
      operationId: remoteWriteStatus
      summary: Lists the destinations of remote_write, and how far the cluster has sent to each.
      responses:
        '200':
          description: Destinations.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [destinations]
                      properties:
                        destinations:
                          type: array
                          items:
                            type: object
                            required: [name, url, state, lagSeconds, lastError, lastRejection]
                            properties:
                              name: {type: string, description: 'The name of the entry, or else its URL.'}
                              url: {type: string, description: Without credentials and query. It may be empty for an unusable entry.}
                              state: {enum: [waiting, sending, failing, unusable, disabled, standby]}
                              lagSeconds: {type: number, description: For how long the oldest sample that is due has been waiting.}
                              lastError: {type: string, description: 'Why the state is waiting, failing or unusable; otherwise empty.'}
                              lastRejection: {type: string, description: 'Why the receiver has recently rejected samples for good, or empty.'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/overview:
    get:
      tags: [status]
      operationId: overview
      summary: Summarizes the whole cluster, or the part of it in the scope of the user.
      responses:
        '200':
          description: The figures. `warnings` says which are incomplete.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [samplesPerSecond, alerts, rules]
                      properties:
                        samplesPerSecond: {type: number, description: 'The mean of the last minute, without replication.'}
                        activeSeries: {type: integer, description: It is missing if the series could not be counted.}
                        targets:
                          type: object
                          description: It is missing for users with a scope.
                          required: [up, down, unknown]
                          properties: {up: {type: integer}, down: {type: integer}, unknown: {type: integer}}
                        alerts:
                          type: object
                          required: [firing, pending, bySeverity]
                          properties:
                            firing: {type: integer}
                            pending: {type: integer}
                            bySeverity: {type: object, additionalProperties: {type: integer}, description: The firing alerts by their label `severity`.}
                        rules:
                          type: object
                          required: [groups, rules, failing]
                          properties: {groups: {type: integer}, rules: {type: integer}, failing: {type: integer}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/replication:
    get:
      tags: [status]
      operationId: replicationStatus
      summary: Describes the other regions, the standbys of this region, and its backup.
      responses:
        '200':
          description: The status.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [regions, standbys]
                      properties:
                        regions:
                          type: array
                          items:
                            allOf:
                            - $ref: '#/components/schemas/RegionLink'
                            - required: [name]
                              properties:
                                name: {type: string}
                                standby: {$ref: '#/components/schemas/RegionLink'}
                        standbys:
                          type: array
                          items:
                            type: object
                            required: [name, lastSeen, backlogSeconds]
                            properties:
                              name: {type: string, description: 'The name of its cluster or only node.'}
                              lastSeen: {type: string, format: date-time}
                              until: {type: string, format: date-time, description: The time up to which it has the newest samples.}
                              lagSeconds: {type: number}
                              backlogSeconds: {type: integer, description: The length of the older time ranges that it still has to copy.}
                        backup:
                          type: object
                          required: [destination, intervalSeconds, ageSeconds, backlogSeconds]
                          properties:
                            destination: {type: string}
                            intervalSeconds: {type: number}
                            lastComplete: {type: string, format: date-time}
                            ageSeconds: {type: number, description: 'The time since `lastComplete`, or else since the first attempt.'}
                            backlogSeconds: {type: number}
                            lastError: {type: string}
        default: {$ref: '#/components/responses/Error'}
  /api/v2/status:
    get:
      tags: [alertmanager]
      operationId: alertmanagerStatus
      summary: Describes the built-in Alertmanager. Only an admin gets its configuration.
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertmanagerStatus'}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/receivers:
    get:
      tags: [alertmanager]
      operationId: receivers
      summary: Lists the receivers.
      parameters:
      - $ref: '#/components/parameters/receiver_matchers'
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Receiver'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/receivers/test:
    post:
      tags: [alertmanager]
      operationId: testReceiver
      summary: Sends a test alert and its end to each integration of a receiver.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [receiver], properties: {receiver: {type: string}}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {type: object, properties: {integration: {type: string}, error: {type: string}}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/routes:
    get:
      tags: [alertmanager]
      operationId: routes
      summary: Lists the routes of an alert whose labels are given as equalities in `filter` or `matchersText`.
      parameters:
      - {name: matchersText, in: query, description: Labels in one text., schema: {type: string}}
      - $ref: '#/components/parameters/filter'
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Route'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/alerts:
    get:
      tags: [alertmanager]
      operationId: firingAlerts
      summary: Lists the firing alerts of rules and of other servers.
      parameters:
      - $ref: '#/components/parameters/filter'
      - $ref: '#/components/parameters/receiver_matchers'
      - {name: receiver, in: query, description: A regular expression for the name of a receiver., schema: {type: string}}
      - {name: active, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: silenced, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: inhibited, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/FiringAlert'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
    post:
      tags: [alertmanager]
      operationId: postAlerts
      summary: Stores the alerts of another server. After a 400, the valid ones are stored.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, items: {$ref: '#/components/schemas/PostedAlert'}}
      responses:
        '200':
          description: A majority of the voters has them.
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/alerts/groups:
    get:
      tags: [alertmanager]
      operationId: alertGroups
      summary: Lists the firing alerts by route and group.
      parameters:
      - $ref: '#/components/parameters/filter'
      - $ref: '#/components/parameters/receiver_matchers'
      - {name: receiver, in: query, description: A regular expression for the name of a receiver., schema: {type: string}}
      - {name: active, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: silenced, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: inhibited, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: muted, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AlertGroup'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/history:
    get:
      tags: [alertmanager]
      operationId: notificationHistory
      summary: Lists recent notifications, the newest first.
      parameters:
      - {name: alert, in: query, description: The `id` of an alert., schema: {type: string}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/SentNotification'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/history/alerts:
    get:
      tags: [alertmanager]
      operationId: resolvedAlerts
      summary: Lists the alerts that have resolved recently, the last one first.
      parameters:
      - {name: alert, in: query, description: The `id` of an alert., schema: {type: string}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/FiringAlert'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/silences/preview:
    get:
      tags: [alertmanager]
      operationId: previewSilence
      summary: Lists the firing alerts that a silence would mute.
      parameters:
      - {name: matchersText, in: query, description: The matchers in one text., schema: {type: string}}
      - {name: id, in: query, description: The silence that it would change or recreate., schema: {type: string}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [total, alerts]
                properties:
                  owner: {type: string}
                  problem: {type: string, description: Why the matchers would be refused.}
                  identical: {type: string, description: The ID of another active silence with the same owner and matchers.}
                  total: {type: integer}
                  alerts:
                    type: array
                    description: The first 50.
                    items: {type: object, properties: {id: {type: string}, labels: {$ref: '#/components/schemas/Labels'}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/silences:
    get:
      tags: [alertmanager]
      operationId: silences
      summary: Lists the silences that have all matchers of `filter`.
      parameters:
      - $ref: '#/components/parameters/filter'
      - {name: active, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: pending, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      - {name: expired, in: query, description: With `false` these are left out., schema: {type: boolean, default: true}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Silence'}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
    post:
      tags: [alertmanager]
      operationId: setSilence
      summary: Creates a silence, or with `id` changes one.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Silence'}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: object, properties: {silenceID: {type: string}, repeated: {type: boolean}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/silence/{id}:
    get:
      tags: [alertmanager]
      operationId: silence
      summary: Returns a silence.
      parameters:
      - {name: id, in: path, required: true, schema: {type: string}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Silence'}
        default: {$ref: '#/components/responses/AlertmanagerError'}
    delete:
      tags: [alertmanager]
      operationId: endSilence
      summary: Ends a silence.
      parameters:
      - {name: strict, in: query, description: With `true` the status is 409 if it has ended already., schema: {type: boolean, default: false}}
      - {name: id, in: path, required: true, schema: {type: string}}
      responses:
        '200':
          description: It has ended.
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v2/acknowledgements:
    post:
      tags: [alertmanager]
      operationId: acknowledge
      summary: Mutes one alert until it ends.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [alert], properties: {alert: {type: string}, createdBy: {type: string}, comment: {type: string}}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: object, properties: {silenceID: {type: string}, repeated: {type: boolean}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
  /api/v1/pushed_groups:
    get:
      tags: [status]
      operationId: pushedGroups
      summary: Lists the pushed groups of all nodes, sorted by their paths.
      parameters:
      - {name: search, in: query, description: Words that must all occur in the labels of a group., schema: {type: string, maxLength: 256}}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
      - {name: after, in: query, description: '`next` of the previous response.', schema: {type: string}}
      responses:
        '200':
          description: A page of groups.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [groups, total]
                      properties:
                        groups:
                          type: array
                          items:
                            type: object
                            required: [path, labels, series]
                            properties:
                              path: {type: string, description: The part of the URL of the group after `/metrics/`.}
                              labels: {$ref: '#/components/schemas/Labels'}
                              lastPush: {type: string, format: date-time}
                              lastFailure: {type: string, format: date-time}
                              series: {type: integer}
                        total: {type: integer, description: The number of groups that match the search.}
                        next: {type: string}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/pushed_groups/series:
    get:
      tags: [status]
      operationId: pushedSeries
      summary: Lists the series of a pushed group with their last values.
      parameters:
      - {name: path, in: query, required: true, description: As `/api/v1/pushed_groups` lists it., schema: {type: string}}
      - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
      responses:
        '200':
          description: The first series.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [series, total]
                      properties:
                        series:
                          type: array
                          items:
                            type: object
                            required: [labels, type, value]
                            properties:
                              labels: {$ref: '#/components/schemas/Labels'}
                              storedLabels: {$ref: '#/components/schemas/Labels'}
                              type: {enum: [counter, gauge, histogram, summary, untyped]}
                              help: {type: string}
                              value: {$ref: '#/components/schemas/Number'}
                        total: {type: integer}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/dashboards:
    get:
      tags: [status]
      operationId: dashboards
      summary: Lists the dashboards of the web UI.
      responses:
        '200':
          description: 'The dashboards, and the files that could not be read.'
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [dashboards, errors]
                      properties:
                        dashboards:
                          type: array
                          items:
                            type: object
                            required: [uid, title, tags, source, file]
                            properties:
                              uid: {type: string}
                              title: {type: string}
                              description: {type: string}
                              tags: {$ref: '#/components/schemas/Names'}
                              source: {enum: [shipped, folder]}
                              file: {type: string}
                        errors: {type: array, items: {type: object, required: [file, error], properties: {file: {type: string}, error: {type: string}}}}
                        scrapeIntervalSeconds: {type: number, description: '`global.scrape_interval`.'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/dashboards/{uid}:
    get:
      tags: [status]
      operationId: dashboard
      summary: Returns a dashboard.
      parameters:
      - {name: uid, in: path, required: true, schema: {type: string}}
      responses:
        '200':
          description: The dashboard in Grafana's format.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
        default: {$ref: '#/components/responses/Error'}
  /api/v1/notifications:
    get:
      tags: [status]
      operationId: notifications
      summary: Lists notifications for operators.
      responses:
        '200':
          description: Notifications.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: array
                      items:
                        type: object
                        required: [text, date, active]
                        properties:
                          text: {type: string}
                          date: {type: string, format: date-time}
                          active: {type: boolean}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/notifications/live:
    get:
      tags: [status]
      operationId: notificationsLive
      summary: 'Always empty: live notifications are not supported.'
      responses:
        '204': {description: Use `/api/v1/notifications`.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/openapi.yaml:
    get:
      tags: [status]
      operationId: openapi
      summary: Returns this document.
      parameters:
      - {name: openapi_version, in: query, schema: {enum: ['3.1', '3.1.0', '3.2', '3.2.0']}}
      responses:
        '200': {$ref: '#/components/responses/YAML'}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/admin/tsdb/delete_series:
    parameters:
    - $ref: '#/components/parameters/matches'
    - $ref: '#/components/parameters/start'
    - $ref: '#/components/parameters/end'
    post:
      tags: [admin]
      operationId: deleteSeries
      summary: Deletes samples. Queries no longer return them.
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
    put:
      tags: [admin]
      operationId: deleteSeriesByPut
      summary: Deletes samples. Queries no longer return them.
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/tsdb/clean_tombstones:
    post:
      tags: [admin]
      operationId: cleanTombstones
      summary: Frees the space of deleted samples.
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
    put:
      tags: [admin]
      operationId: cleanTombstonesByPut
      summary: Frees the space of deleted samples.
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/tsdb/snapshot:
    parameters:
    - {name: skip_head, in: query, schema: {$ref: '#/components/schemas/Boolean'}}
    post:
      tags: [admin]
      operationId: snapshot
      summary: Writes a snapshot of this node's samples.
      responses:
        '200':
          description: The directory of the snapshot.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [name]
                      properties:
                        name: {type: string}
        default: {$ref: '#/components/responses/Error'}
    put:
      tags: [admin]
      operationId: snapshotByPut
      summary: Writes a snapshot of this node's samples.
      responses:
        '200':
          description: The directory of the snapshot.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data:
                      type: object
                      required: [name]
                      properties:
                        name: {type: string}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/storage/flush:
    post:
      tags: [admin]
      operationId: flush
      summary: Writes all samples in memory to disk.
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/storage/seal:
    post:
      tags: [admin]
      operationId: seal
      summary: Merges the parts of each past day into one.
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/storage/downsample:
    post:
      tags: [admin]
      operationId: downsample
      summary: Downsamples all days of this node that are due. Fails with 503 while any node can't read downsampled data.
      parameters:
      - {name: start_timestamps, in: query, description: 'First converts the floats with start timestamps that releases up to 0.3.0 have stored, so that they are downsampled too.', schema: {type: boolean}}
      responses:
        '204': {description: Done.}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/backup:
    post:
      tags: [admin]
      operationId: backUp
      summary: Has the cluster write a backup, and responds when its manifest is in the bucket.
      parameters:
      - {name: resolve_fork, in: query, description: 'If the backups have forked, keeps the branch of this cluster, and gives up the others.', schema: {type: boolean}}
      - {name: start_over, in: query, description: 'If earlier backups have vanished, goes on without them.', schema: {type: boolean}}
      responses:
        '200':
          description: The backup. If it is not complete, older samples are still being copied, and the request can be repeated.
          content:
            application/json:
              schema:
                type: object
                properties:
                  status: {type: string}
                  data:
                    type: object
                    properties:
                      cluster: {type: string}
                      manifest: {type: string}
                      time: {type: string, format: date-time}
                      complete: {type: boolean}
                      uploadedBytes: {type: integer}
                      coverage: {$ref: '#/components/schemas/Coverage'}
                      backlogSeconds: {type: integer}
                      warnings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/retention/confirm:
    post:
      tags: [admin]
      operationId: confirmRetention
      summary: Puts the pending retention rules into force at once.
      parameters:
      - {name: id, in: query, required: true, description: ID of the pending rules in /api/v1/status/retention., schema: {type: string}}
      responses:
        '200':
          description: The rules are in force.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/RetentionStatus'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/admin/queries/end:
    post:
      tags: [admin]
      operationId: endQuery
      summary: 'Cancels a query on any node. Its client gets an error of type `canceled`.'
      parameters:
      - {name: id, in: query, required: true, description: ID of the query in /api/v1/status/active_queries., schema: {type: string}}
      responses:
        '204': {description: The query is cancelled.}
        default: {$ref: '#/components/responses/Error'}

  /api/v1/cluster/status:
    get:
      tags: [cluster]
      operationId: clusterStatus
      summary: 'Returns the state of the cluster, as this node knows it.'
      responses:
        '200':
          description: The cluster.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/status/nodes:
    get:
      tags: [status]
      operationId: nodes
      summary: 'The same as `/api/v1/cluster/status`, but also for a node without a cluster, and while the node starts.'
      responses:
        '200':
          description: The nodes.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/drain:
    post:
      tags: [cluster]
      operationId: drain
      summary: Moves all shards of a node to other nodes.
      parameters:
      - {name: node, in: query, required: true, description: A name or an ID., schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/undrain:
    post:
      tags: [cluster]
      operationId: undrain
      summary: Gives a drained node its share of the shards again.
      parameters:
      - {name: node, in: query, required: true, description: A name or an ID., schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/remove:
    post:
      tags: [cluster]
      operationId: remove
      summary: Removes a node that will not come back.
      parameters:
      - {name: node, in: query, required: true, description: A name or an ID., schema: {type: string}}
      - {name: force, in: query, description: Even if it has the only replica of some shards., schema: {type: boolean}}
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/recover:
    post:
      tags: [cluster]
      operationId: recover
      summary: Makes the node replace the Raft group at its next start. Only for voters or states that are lost for good.
      parameters:
      - {name: reset_state, in: query, description: The replicated state that has failed., schema: {type: string}}
      - {name: confirm, in: query, required: true, schema: {const: true}}
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/acknowledge-loss:
    post:
      tags: [cluster]
      operationId: acknowledgeLoss
      summary: Ends the warnings about samples that may have been lost. Also available on a standalone node.
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/finalize:
    post:
      tags: [cluster]
      operationId: finalize
      summary: Finalizes an upgrade, which cannot be rolled back afterwards. Also available on a standalone node.
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/regroup:
    get:
      tags: [cluster]
      operationId: regroupPlan
      summary: Estimates what regrouping would copy, or still has to.
      responses:
        '200':
          description: The plan.
          content:
            application/json:
              schema:
                allOf:
                - $ref: '#/components/schemas/Success'
                - properties:
                    data: {$ref: '#/components/schemas/RegroupPlan'}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [cluster]
      operationId: regroup
      summary: Starts or resumes moving replicas so that each node shares shards with few others.
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/regroup/pause:
    post:
      tags: [cluster]
      operationId: pauseRegroup
      summary: Pauses regrouping, and cancels its copies in progress.
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/promote:
    post:
      tags: [cluster]
      operationId: promote
      summary: Makes a standby the primary. If the primary is up, the standby catches up first.
      parameters:
      - {name: wait, in: query, schema: {type: boolean, default: true}, description: Respond only when the switch has ended.}
      - {name: force, in: query, schema: {type: boolean}, description: Accept a shorter retention than that of the primary.}
      - {name: now, in: query, schema: {type: boolean}, description: Do not catch up first.}
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/check-promotion:
    post:
      tags: [cluster]
      operationId: checkPromotion
      summary: Says whether a failover to this standby would work, and changes nothing.
      responses:
        '200':
          description: The result. There are no findings if the standby is ready.
          content:
            application/json:
              schema:
                type: object
                properties:
                  status: {const: success}
                  data:
                    type: object
                    required: [lagSeconds, owedSeconds, findings]
                    properties:
                      lagSeconds: {type: integer}
                      owedSeconds: {type: integer}
                      active: {type: boolean, description: 'It is an active site, which has no lag.'}
                      findings: {type: array, items: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /api/v1/cluster/demote:
    post:
      tags: [cluster]
      operationId: demote
      summary: Makes a primary a standby, or cancels the promotion of a standby.
      responses:
        '200': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/Error'}

  /login:
    get:
      tags: [process]
      operationId: login
      summary: 'Makes a browser ask for a password, even if there is an anonymous user.'
      parameters:
      - name: next
        in: query
        description: 'The page of the web UI to return to, such as `alerts?search=disk`. Anything else leads to the start page.'
        schema: {type: string}
      responses:
        '303':
          description: 'The caller has valid credentials or needs none, and is sent to the web UI.'
          headers:
            Location: {schema: {type: string}}
        default: {$ref: '#/components/responses/TextError'}
  /-/healthy:
    get:
      tags: [process]
      operationId: healthy
      summary: Answers 200 while the process runs.
      responses:
        '200': {$ref: '#/components/responses/Plain'}
        default: {$ref: '#/components/responses/TextError'}
  /health:
    get:
      tags: [process]
      operationId: health
      summary: The same as `/-/healthy`.
      responses:
        '200': {$ref: '#/components/responses/Plain'}
        default: {$ref: '#/components/responses/TextError'}
  /-/ready:
    get:
      tags: [process]
      operationId: ready
      summary: Answers 200 while the node accepts writes and queries.
      parameters:
      - $ref: '#/components/parameters/connected'
      - $ref: '#/components/parameters/whole'
      - $ref: '#/components/parameters/caughtUp'
      responses:
        '200': {$ref: '#/components/responses/Plain'}
        default: {$ref: '#/components/responses/TextError'}
  /-/primary:
    get:
      tags: [process]
      operationId: primary
      summary: Answers 200 while the node is ready and its site is the primary.
      parameters:
      - $ref: '#/components/parameters/connected'
      responses:
        '200': {$ref: '#/components/responses/Plain'}
        default: {$ref: '#/components/responses/TextError'}
  /ready:
    get:
      tags: [process]
      operationId: readyToo
      summary: The same as `/-/ready`.
      parameters:
      - $ref: '#/components/parameters/connected'
      - $ref: '#/components/parameters/whole'
      - $ref: '#/components/parameters/caughtUp'
      responses:
        '200': {$ref: '#/components/responses/Plain'}
        default: {$ref: '#/components/responses/TextError'}
  /metrics:
    get:
      tags: [process]
      operationId: metrics
      summary: Returns the node's own metrics.
      responses:
        '200': {$ref: '#/components/responses/Plain'}
        default: {$ref: '#/components/responses/TextError'}
    put:
      tags: [write]
      operationId: putNothing
      summary: 'Always an error, since the path has no group of pushed metrics.'
      responses:
        default: {$ref: '#/components/responses/TextError'}
    post:
      tags: [write]
      operationId: postNothing
      summary: 'Always an error, since the path has no group of pushed metrics.'
      responses:
        default: {$ref: '#/components/responses/TextError'}
    delete:
      tags: [write]
      operationId: deleteNothing
      summary: 'Always an error, since the path has no group of pushed metrics.'
      responses:
        default: {$ref: '#/components/responses/TextError'}
  /-/reload:
    post:
      tags: [process]
      operationId: reload
      summary: Reloads the configuration.
      description: Needs `--web.enable-lifecycle`.
      responses:
        '200': {$ref: '#/components/responses/Empty'}
        default: {$ref: '#/components/responses/TextError'}
    put:
      tags: [process]
      operationId: reloadByPut
      summary: Reloads the configuration.
      description: Needs `--web.enable-lifecycle`.
      responses:
        '200': {$ref: '#/components/responses/Empty'}
        default: {$ref: '#/components/responses/TextError'}
  /-/quit:
    post:
      tags: [process]
      operationId: quit
      summary: Shuts the node down.
      description: Needs `--web.enable-lifecycle`.
      responses:
        '200': {$ref: '#/components/responses/Empty'}
        default: {$ref: '#/components/responses/TextError'}
    put:
      tags: [process]
      operationId: quitByPut
      summary: Shuts the node down.
      description: Needs `--web.enable-lifecycle`.
      responses:
        '200': {$ref: '#/components/responses/Empty'}
        default: {$ref: '#/components/responses/TextError'}

components:
  securitySchemes:
    users: {type: http, scheme: basic, description: 'A user of `barograph.access` with its password or token, or a user of `--web.config.file`.'}
    tokens: {type: http, scheme: bearer, description: 'A token of a user of `barograph.access`, or a JWT from the configured provider.'}
    certificates: {type: mutualTLS, description: A client certificate with the `certificate_name` of a user of `barograph.access`.}

  headers:
    Ack: {description: How the samples are stored, schema: {type: string}, example: quorum; wal=batch}
    Dropped: {description: 'How many relabeling has dropped, if any.', schema: {type: integer}}

  parameters:
    filter: {name: filter, in: query, description: 'Matchers such as `job="api"`.', schema: {type: array, items: {type: string}}}
    receiver_matchers: {name: receiver_matchers, in: query, description: Matchers for the labels of receivers., schema: {type: array, items: {type: string}}}
    owner:
      name: owner
      in: query
      description: >-
        Selects the rule groups of a user with a scope, as NAME or NAME/TENANT. Changing them requires the role admin. Lists under
        /config/v1/rules accept * for all owners. A user with a scope can only address its own groups.
      schema: {type: string}
    sentLabels: {name: sent_labels, in: query, description: Adds `sentLabels` to the alerts that Alertmanager gets., schema: {$ref: '#/components/schemas/Boolean'}}
    query: {name: query, in: query, required: true, schema: {$ref: '#/components/schemas/Query'}}
    time: {name: time, in: query, description: Default is now., schema: {$ref: '#/components/schemas/Time'}}
    start: {name: start, in: query, description: Default is the beginning., schema: {$ref: '#/components/schemas/Time'}}
    end: {name: end, in: query, description: Default is the end., schema: {$ref: '#/components/schemas/Time'}}
    timeout: {name: timeout, in: query, schema: {$ref: '#/components/schemas/Duration'}}
    limit: {name: limit, in: query, schema: {$ref: '#/components/schemas/Limit'}}
    lookback_delta: {name: lookback_delta, in: query, schema: {$ref: '#/components/schemas/Duration'}}
    stats: {name: stats, in: query, schema: {$ref: '#/components/schemas/Stats'}}
    explain: {name: explain, in: query, schema: {$ref: '#/components/schemas/Explain'}}
    pushdown: {name: pushdown, in: query, description: 'With `0`, other nodes only send series, and this one evaluates the query.', schema: {$ref: '#/components/schemas/Boolean'}}
    region: {name: region, in: query, description: 'Answers from several regions: `all`, or names separated by commas.', schema: {type: string}}
    extra_label: {name: extra_label, in: query, description: 'NAME=VALUE. Selects only series with this label.', schema: {type: array, items: {type: string}}}
    extra_filters: {name: 'extra_filters[]', in: query, description: Selects only series that match this selector., schema: {type: string}}
    partial_response:
      name: partial_response
      in: query
      description: Returns a result even if shards or regions are unavailable; `warnings` and the header X-Barograph-Coverage say what it lacks.
      schema: {$ref: '#/components/schemas/Boolean'}
    use_start_timestamps: {name: X-Prometheus-Use-Start-Timestamps, in: header, schema: {$ref: '#/components/schemas/Boolean'}}
    encoding: {name: Content-Encoding, in: header, description: '`snappy` or `zstd` for remote write, and `snappy` for remote read.', schema: {enum: [snappy, zstd]}}
    match: {name: 'match[]', in: query, schema: {$ref: '#/components/schemas/Selectors'}}
    matches: {name: 'match[]', in: query, required: true, schema: {$ref: '#/components/schemas/Selectors'}}
    scrapePool: {name: scrapePool, in: query, required: true, schema: {type: string}}
    whole: {name: whole, in: query, description: 'With `true`, the status is 503 until the node has all its shards and samples.', schema: {const: true}}
    connected: {name: connected, in: query, description: 'Also fails while the node cannot write to any shard. For load balancers.', schema: {const: true}}
    caughtUp: {name: caught_up, in: query, description: 'Like `whole`, but does not wait for a node that is down. For startup probes.', schema: {const: true}}
    namespace: {name: namespace, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 256}}

  requestBodies:
    Query:
      required: true
      content:
        application/x-www-form-urlencoded:
          schema:
            type: object
            required: [query]
            properties:
              query: {$ref: '#/components/schemas/Query'}
    Pushed:
      required: true
      content:
        text/plain: {schema: {type: string}}
        application/vnd.google.protobuf:
          schema: {type: string, contentMediaType: application/vnd.google.protobuf}

  responses:
    AlertmanagerError:
      description: The reason. Only a 503 is temporary.
      content:
        application/json:
          schema: {type: string}
        text/plain:
          schema: {type: string}
    EmptyReasons:
      description: Why parts of the expression are empty. There are none if the query has a result.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data:
                  type: object
                  required: [selectors]
                  properties:
                    selectors: {type: array, items: {$ref: '#/components/schemas/EmptyReason'}}
    Error:
      description: The request was rejected or failed.
      content:
        application/json: {schema: {$ref: '#/components/schemas/Error'}}
        text/plain: {schema: {type: string, description: 'From the server itself, for instance while the node starts.'}}
    TextError:
      description: The request was rejected or failed.
      content:
        text/plain: {schema: {type: string}}
    Exported:
      description: An `ExportMetricsServiceResponse`. With `partialSuccess`, some data points were rejected, or there is a warning. Otherwise everything is stored.
      headers:
        X-Barograph-Ack: {$ref: '#/components/headers/Ack'}
      content:
        application/x-protobuf:
          schema: {type: string, contentMediaType: application/x-protobuf}
        application/json:
          schema:
            type: object
            properties:
              partialSuccess:
                type: object
                properties:
                  rejectedDataPoints: {type: string}
                  errorMessage: {type: string}
    NotExported:
      description: A `google.rpc.Status` in the format of the request, or plain text if that format is unknown.
      content:
        application/x-protobuf:
          schema: {type: string, contentMediaType: application/x-protobuf}
        application/json:
          schema:
            type: object
            properties:
              code: {type: integer}
              message: {type: string}
        text/plain: {schema: {type: string}}
    Empty: {description: Done.}
    Pushed:
      description: The group is stored.
      headers:
        X-Barograph-Ack: {$ref: '#/components/headers/Ack'}
        X-Barograph-Samples-Dropped: {$ref: '#/components/headers/Dropped'}
    Plain:
      description: Text.
      content:
        text/plain: {schema: {type: string}}
    YAML:
      description: YAML.
      content:
        application/yaml: {schema: {type: object}}
    Done:
      description: The change is committed.
      content:
        application/json:
          schema: {type: object, required: [status], properties: {status: {const: success}}}
    Accepted:
      description: The change is committed, and this node has applied it.
      content:
        application/json:
          schema:
            type: object
            required: [status]
            properties: {status: {const: success}, data: {type: 'null'}, errorType: {const: ''}, error: {const: ''}}
    QueryResult:
      description: The result.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data: {$ref: '#/components/schemas/QueryData'}
    Exemplars:
      description: Exemplars by series.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data:
                  type: array
                  items:
                    type: object
                    required: [seriesLabels, exemplars]
                    properties:
                      seriesLabels: {$ref: '#/components/schemas/Labels'}
                      exemplars:
                        type: array
                        items:
                          type: object
                          required: [labels, value, timestamp]
                          properties:
                            labels: {$ref: '#/components/schemas/Labels'}
                            value: {$ref: '#/components/schemas/Number'}
                            timestamp: {type: number}
    Series:
      description: Labels of series.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data: {type: array, items: {$ref: '#/components/schemas/Labels'}}
    Text:
      description: Text.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data: {type: string}
    Texts:
      description: Names or values, sorted.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data: {type: array, items: {type: string}}
    Tree:
      description: The query as a tree, whose nodes have a `type`.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data: {type: object, required: [type], properties: {type: {type: string}}, additionalProperties: true}
    Config:
      description: Configuration.
      content:
        application/json:
          schema:
            allOf:
            - $ref: '#/components/schemas/Success'
            - properties:
                data: {type: object, required: [yaml], properties: {yaml: {type: string}}}
    Imported:
      description: What was stored, and what was rejected.
      content:
        application/json: {schema: {$ref: '#/components/schemas/Import'}}
        text/plain: {schema: {type: string, description: While the node starts or stops.}}

  schemas:
    AlertmanagerStatus:
      type: object
      properties:
        cluster: {type: object, properties: {status: {type: string}, peers: {type: array}}}
        config: {type: object, properties: {original: {type: string}}}
        uptime: {type: string, format: date-time}
        versionInfo: {type: object, additionalProperties: {type: string}}
        sending: {type: boolean, description: '`barograph.notifications.enabled` of this node.'}
        dispatcher: {type: string, description: 'The node that sends notifications.'}
    Receiver:
      type: object
      properties:
        name: {type: string}
        labels: {$ref: '#/components/schemas/Labels'}
        integrationNames: {type: array, items: {type: string}}
    Route:
      type: object
      properties:
        path: {type: array, items: {type: string}}
        receiver: {$ref: '#/components/schemas/Receiver'}
        groupLabels: {$ref: '#/components/schemas/Labels'}
        groupWait: {type: string}
        groupInterval: {type: string}
        repeatInterval: {type: string}
        mutedBy: {type: array, items: {type: string}}
    PostedAlert:
      type: object
      required: [labels]
      properties:
        labels: {$ref: '#/components/schemas/Labels'}
        annotations: {$ref: '#/components/schemas/Labels'}
        generatorURL: {type: string}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time}
    FiringAlert:
      type: object
      properties:
        labels: {$ref: '#/components/schemas/Labels'}
        annotations: {$ref: '#/components/schemas/Labels'}
        generatorURL: {type: string}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time}
        updatedAt: {type: string, format: date-time}
        fingerprint: {type: string}
        receivers: {type: array, items: {type: object, properties: {name: {type: string}}}}
        status:
          type: object
          properties:
            state: {enum: [active, suppressed, resolved]}
            silencedBy: {type: array, items: {type: string}}
            inhibitedBy: {type: array, items: {type: string}}
            mutedBy: {type: array, items: {type: string}}
        id: {type: string, description: 'Unlike the fingerprint, it differs between owners.'}
        owner: {type: string}
        rule: {type: string, description: 'It is missing for a posted alert.'}
        labelsBefore: {type: object, additionalProperties: {type: string}, description: The values that external labels and relabeling have replaced.}
    AlertGroup:
      type: object
      properties:
        labels: {$ref: '#/components/schemas/Labels'}
        routeLabels: {$ref: '#/components/schemas/Labels'}
        receiver: {type: object, properties: {name: {type: string}}}
        alerts: {type: array, items: {$ref: '#/components/schemas/FiringAlert'}}
    SentNotification:
      type: object
      properties:
        at: {type: string, format: date-time}
        receiver: {type: string}
        integration: {type: string}
        groupLabels: {$ref: '#/components/schemas/Labels'}
        firing: {type: integer}
        resolved: {type: integer}
        error: {type: string}
    Silence:
      type: object
      required: [endsAt]
      properties:
        id: {type: string}
        matchers:
          type: array
          items: {type: object, properties: {name: {type: string}, value: {type: string}, isRegex: {type: boolean}, isEqual: {type: boolean}}}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time}
        updatedAt: {type: string, format: date-time}
        createdBy: {type: string}
        comment: {type: string}
        annotations: {$ref: '#/components/schemas/Labels'}
        status: {type: object, properties: {state: {enum: [active, pending, expired]}}}
        owner: {type: string}
        alert: {type: string, description: 'The `id` of the alert that it acknowledges.'}
        foreign: {type: boolean, description: 'The user may not change it, and sees only its equalities.'}
        matchersText: {type: string, writeOnly: true, description: 'The matchers in one text, in place of `matchers`.'}
        ifUpdatedAt: {type: string, format: date-time, writeOnly: true, description: 'The change gets 409 if the silence has ended, or has another `updatedAt`.'}
        requestKey: {type: string, writeOnly: true, description: Requests with the same key create at most one silence.}
    CatalogCounts: {type: object, properties: {added: {type: integer}, skipped: {type: integer}, rejected: {type: integer}}}
    ChunkImport:
      type: object
      properties:
        status: {enum: [success, error]}
        errorType: {type: string}
        error: {type: string}
        data:
          type: object
          properties:
            samples: {type: integer}
            rejected:
              type: [array, 'null']
              items: {type: object, properties: {id: {type: string}, message: {type: string}, first: {type: string}, samples: {type: integer}}}
            displaced: {type: integer, description: The accepted samples that are not stored because they overlap a downsampled window.}
            firstDisplaced: {type: string}
            replaced: {type: integer, description: The downsampled windows whose samples are lost because the new ones outnumber them.}
            firstReplaced: {type: string}
            conflicts:
              description: The accepted samples that are not stored because their timestamps have other values.
              type: object
              properties: {samples: {type: integer}, first: {type: string}, mint: {type: integer}, maxt: {type: integer}}
    Query: {type: string, description: PromQL., examples: [up]}
    Time:
      description: Seconds since 1970 with decimals, or RFC 3339.
      anyOf:
      - {type: number}
      - {type: string}
      examples: [1700000000.123, '2026-01-02T03:04:05Z']
    Duration:
      description: Seconds with decimals, or as in PromQL.
      anyOf:
      - {type: number}
      - {type: string}
      examples: [15, 5m]
    Limit: {type: integer, minimum: 0, description: Maximum number of entries; 0 means no limit.}
    Stats: {enum: ['true', all, true], description: Adds statistics; `all` also has those of each step.}
    Explain:
      description: 'Adds an explanation of how the query ran. With `plan`, the query does not run: the result is empty, and `plan` says how it would run.'
      enum: [true, false, 1, 0, 'true', 'false', plan]
    Boolean:
      description: '`1` and `0` are accepted too.'
      enum: [true, false, 1, 0, 'true', 'false']
    Selectors: {type: array, items: {type: string}, minItems: 1, description: Series that match any of these., examples: [[up]]}
    Names: {type: array, items: {type: string}}
    Labels: {type: object, additionalProperties: {type: string}}
    Number: {type: string, description: 'A float, `NaN`, `+Inf` or `-Inf`.', examples: ['42']}

    Success:
      type: object
      required: [status, data]
      properties:
        status: {const: success}
        warnings: {type: array, items: {type: string}}
        infos: {type: array, items: {type: string}}
        coverage: {$ref: '#/components/schemas/Coverage'}
    Coverage:
      type: object
      description: What a result may lack. The header `X-Barograph-Coverage` of a read has a summary in the same form.
      required: [complete]
      properties:
        complete: {type: boolean}
        missing:
          type: array
          items:
            type: object
            required: [cause, permanent]
            properties:
              cause: {enum: [unreachable, isolated, lost, dropped, on_down_node, copying, region_down, clock_disputed]}
              permanent: {type: boolean}
              minTime: {type: integer, description: In Unix milliseconds. Absent if unbounded.}
              maxTime: {type: integer, description: In Unix milliseconds. Absent if unbounded.}
              shards: {type: array, items: {type: array, items: {type: integer}}, description: Inclusive ranges. Absent if any shard may be affected.}
              shardCount: {type: integer}
              region: {type: string}
              warning: {type: string}
    Error:
      type: object
      required: [status, errorType, error]
      properties:
        status: {const: error}
        errorType: {enum: [bad_data, execution, canceled, timeout, unavailable, not_found, internal, unauthorized, forbidden]}
        error: {type: string}

    QueryData:
      type: object
      required: [resultType, result]
      properties:
        stats: {type: object, additionalProperties: true}
        explain: {type: object, description: How the query ran., additionalProperties: true}
        plan: {type: object, description: 'How the query would run, with `explain=plan`.', additionalProperties: true}
      oneOf:
      - properties:
          resultType: {const: vector}
          result: {type: array, items: {$ref: '#/components/schemas/Sample'}}
      - properties:
          resultType: {const: matrix}
          result: {type: array, items: {$ref: '#/components/schemas/Samples'}}
      - properties:
          resultType: {enum: [scalar, string]}
          result: {$ref: '#/components/schemas/Point'}
    Sample:
      type: object
      required: [metric]
      properties:
        metric: {$ref: '#/components/schemas/Labels'}
        value: {$ref: '#/components/schemas/Point'}
        histogram: {$ref: '#/components/schemas/HistogramPoint'}
    Samples:
      type: object
      required: [metric]
      properties:
        metric: {$ref: '#/components/schemas/Labels'}
        values: {type: array, items: {$ref: '#/components/schemas/Point'}}
        histograms: {type: array, items: {$ref: '#/components/schemas/HistogramPoint'}}
    Point:
      type: array
      description: Time in seconds, and value.
      prefixItems: [{type: number}, {type: string}]
      minItems: 2
      maxItems: 2
    HistogramPoint:
      type: array
      description: Time in seconds, and histogram.
      prefixItems: [{type: number}, {$ref: '#/components/schemas/Histogram'}]
      minItems: 2
      maxItems: 2
    Histogram:
      type: object
      required: [count, sum]
      properties:
        count: {$ref: '#/components/schemas/Number'}
        sum: {$ref: '#/components/schemas/Number'}
        buckets:
          type: array
          items:
            type: array
            description: 'Boundaries (0 `(]`, 1 `[)`, 2 `()`, 3 `[]`), lower, upper, count.'
            prefixItems: [{enum: [0, 1, 2, 3]}, {type: string}, {type: string}, {type: string}]
            minItems: 4
            maxItems: 4

    Description:
      type: object
      required: [type, help, unit]
      properties:
        type: {type: string, examples: [counter]}
        help: {type: string}
        unit: {type: string}

    RuleGroup:
      type: object
      required: [name, file, rules, interval, limit, evaluationTime, lastEvaluation]
      properties:
        name: {type: string}
        file: {type: string, description: 'The rule file, or the namespace in the rule API.'}
        rules: {type: array, items: {$ref: '#/components/schemas/Rule'}}
        interval: {type: number, description: Seconds.}
        limit: {type: integer}
        evaluationTime: {type: number, description: Seconds.}
        lastEvaluation: {type: string, format: date-time}
        node: {type: string, description: Node that evaluates the group; missing while none does.}
        owner: {type: string, description: The user with a scope that the rule group belongs to.}
        global: {type: boolean, description: The group is evaluated over all regions.}
        partialResponse: {type: boolean, description: The global group is evaluated even if regions are missing.}
        central: {type: boolean, description: 'The group has no owner, and a user with a scope sees only its own alerts of it, without annotations, values and expressions.'}
    Rule:
      type: object
      required: [name, query, labels, health, evaluationTime, lastEvaluation, type]
      properties:
        type: {enum: [alerting, recording]}
        name: {type: string}
        query: {type: string}
        labels: {$ref: '#/components/schemas/Labels'}
        health: {enum: [ok, err, unknown]}
        lastError: {type: string}
        warning: {type: string, description: 'Missing samples, or a probable mistake in the rule.'}
        coverage: {$ref: '#/components/schemas/Coverage'}
        evaluationTime: {type: number, description: Seconds.}
        lastEvaluation: {type: string, format: date-time}
        state: {enum: [inactive, pending, firing, unknown], description: 'This field and the following ones are only for alerting rules.'}
        duration: {type: number, description: Seconds of `for`.}
        keepFiringFor: {type: number, description: Seconds.}
        annotations: {$ref: '#/components/schemas/Labels'}
        alerts: {type: [array, 'null'], items: {$ref: '#/components/schemas/Alert'}}
        templateError: {type: string, description: 'Why the template of a label or an annotation has failed for one of the alerts. It does not affect `health`.'}
    Alert:
      type: object
      required: [labels, annotations, state, value]
      properties:
        labels: {$ref: '#/components/schemas/Labels'}
        annotations: {$ref: '#/components/schemas/Labels'}
        state: {enum: [pending, firing]}
        activeAt: {type: string, format: date-time}
        keepFiringSince: {type: string, format: date-time}
        owner: {type: string, description: The user with a scope that the rule group belongs to.}
        value: {type: string, description: A number in scientific notation. It is empty for an alert of a central group.}
        linkId: {type: string, description: 'Identifies the alert in its link to the query page, as the parameter `g0.alert`.'}
        sentLabels: {$ref: '#/components/schemas/Labels'}
    Alertmanager: {type: object, required: [url], properties: {url: {type: string}}}

    Target:
      type: object
      required: [discoveredLabels, labels, scrapePool, scrapeUrl, globalUrl, lastError, lastScrape, lastScrapeDuration, lastScrapeSamples, health, scrapeInterval, scrapeTimeout]
      properties:
        discoveredLabels: {$ref: '#/components/schemas/Labels'}
        labels: {$ref: '#/components/schemas/Labels'}
        scrapePool: {type: string}
        scrapeUrl: {type: string}
        globalUrl: {type: string}
        lastError: {type: string}
        lastScrape: {type: string, format: date-time}
        lastScrapeDuration: {type: number, description: Seconds.}
        lastScrapeSamples: {type: integer, description: Samples that the target exposed.}
        health: {enum: [up, down, unknown]}
        scrapeInterval: {type: string}
        scrapeTimeout: {type: string}
        node: {type: string, description: 'Node that scrapes it, in a cluster.'}
    DroppedTarget:
      type: object
      required: [discoveredLabels, scrapePool]
      properties:
        discoveredLabels: {$ref: '#/components/schemas/Labels'}
        scrapePool: {type: string}
        droppedBy: {type: string, description: 'The relabeling rule that dropped the target, and the value that it found.'}

    InvalidTarget:
      type: object
      required: [discoveredLabels, scrapePool, error]
      properties:
        discoveredLabels: {$ref: '#/components/schemas/Labels'}
        scrapePool: {type: string}
        error: {type: string, description: Why the target is invalid.}

    RuntimeInfo:
      type: object
      required: [startTime, CWD, hostname, serverTime, reloadConfigSuccess, lastConfigTime, corruptionCount, goroutineCount, GOMAXPROCS, GOMEMLIMIT, GOGC, GODEBUG, storageRetention]
      properties:
        startTime: {type: string, format: date-time}
        CWD: {type: string}
        hostname: {type: string}
        serverTime: {type: string, format: date-time}
        reloadConfigSuccess: {type: boolean}
        lastConfigTime: {type: string, format: date-time}
        corruptionCount: {type: integer}
        goroutineCount: {type: integer}
        GOMAXPROCS: {type: integer}
        GOMEMLIMIT: {type: integer}
        GOGC: {type: string}
        GODEBUG: {type: string}
        storageRetention: {type: string}
    BuildInfo:
      type: object
      required: [version, barographVersion, revision, branch, buildUser, buildDate, goVersion]
      properties:
        version: {type: string, description: The version of Prometheus with the same API.}
        barographVersion: {type: string}
        revision: {type: string}
        branch: {type: string}
        buildUser: {type: string}
        buildDate: {type: string}
        goVersion: {type: string}
        features:
          type: object
          description: 'Has `ruler_config_api: "true"` if no rule comes from a file.'
          additionalProperties: {type: string}
    EmptyReason:
      type: object
      required: [selector, begin, end, cause, text]
      properties:
        selector: {type: string, description: The part of the expression that is empty.}
        begin: {type: integer, description: 'Its start in the expression, in bytes.'}
        end: {type: integer, description: Its end.}
        cause:
          type: string
          enum: [metric, label, value, together, time, filter, matching, range]
          description: >-
            The metric, the label or the value does not exist; no series matches all matchers; the samples are from another time; a comparison or function
            leaves nothing; the labels of two sides differ; a range has too few samples.
        label: {type: string, description: The label that the reason is about.}
        nearest: {type: array, items: {type: string}, description: 'Existing names, the most similar first.'}
        values: {type: array, items: {type: string}, description: 'Existing values of the label, the most similar first.'}
        last: {type: number, description: 'Time of the last sample, in seconds since 1970.'}
        text: {type: string, description: The reason as a sentence.}
        changes:
          type: array
          description: Changes of the expression that may give a result.
          items:
            type: object
            required: [title, begin, end, text]
            properties:
              title: {type: string, description: What the change does.}
              begin: {type: integer, description: 'Start of the replaced text, in bytes.'}
              end: {type: integer, description: Its end.}
              text: {type: string, description: The new text.}
    TSDBStatus:
      type: object
      required: [headStats, seriesCountByMetricName, labelValueCountByLabelName, memoryInBytesByLabelName, seriesCountByLabelValuePair]
      properties:
        headStats:
          type: object
          required: [numSeries, numLabelPairs, chunkCount, minTime, maxTime]
          properties:
            numSeries: {type: integer}
            numLabelPairs: {type: integer}
            chunkCount: {type: integer}
            minTime: {type: integer, format: int64, description: Milliseconds.}
            maxTime: {type: integer, format: int64, description: Milliseconds.}
        seriesCountByMetricName: {$ref: '#/components/schemas/Ranking'}
        labelValueCountByLabelName: {$ref: '#/components/schemas/Ranking'}
        memoryInBytesByLabelName: {$ref: '#/components/schemas/Ranking'}
        seriesCountByLabelValuePair: {$ref: '#/components/schemas/Ranking'}
    Ranking:
      type: array
      items:
        type: object
        required: [name, value]
        properties:
          name: {type: string}
          value: {type: integer}
    Block:
      type: object
      required: [ulid, minTime, maxTime, stats, compaction, version]
      properties:
        ulid: {type: string}
        minTime: {type: integer, format: int64}
        maxTime: {type: integer, format: int64}
        stats: {$ref: '#/components/schemas/BlockStats'}
        compaction: {$ref: '#/components/schemas/BlockCompaction'}
        version: {type: integer}

    UsageReport:
      type: object
      required: [series, unusedSeries, totalMetrics, metrics, suggestions]
      properties:
        since: {type: string, format: date-time, description: Start of the time in which queries count.}
        doubt: {type: string, description: Why no metric can be called unused.}
        series: {type: integer}
        unusedSeries: {type: integer}
        totalMetrics: {type: integer}
        metrics:
          type: array
          items:
            type: object
            required: [name, series, status, sources, queries, rules, dashboards, patterns]
            properties:
              name: {type: string}
              members: {type: array, items: {type: string}, description: The names of the series of a histogram or summary.}
              series: {type: integer}
              status: {type: string, enum: [unused, unknown, used]}
              sources: {type: array, items: {type: string, enum: [internal, received, recorded, scraped]}}
              lastQueried: {type: string, format: date-time}
              queries: {type: integer}
              rules: {$ref: '#/components/schemas/Readers'}
              dashboards: {$ref: '#/components/schemas/Readers'}
              patterns: {$ref: '#/components/schemas/Readers'}
              forwarded: {type: boolean}
              new: {type: boolean}
        suggestions:
          type: array
          items:
            type: object
            required: [series, yaml]
            properties:
              job: {type: string, description: The scrape job that gets the rule. Without it the rule belongs at the top level.}
              series: {type: integer}
              yaml: {type: string}
    Readers:
      type: object
      required: [count]
      properties:
        count: {type: integer}
        names: {type: array, items: {type: string}}
    RetentionStatus:
      type: object
      required: [general, rules]
      properties:
        general: {type: string}
        rules: {$ref: '#/components/schemas/RetentionRules'}
        pending:
          type: object
          required: [id, rules, remaining]
          properties:
            id: {type: string}
            rules: {$ref: '#/components/schemas/RetentionRules'}
            remaining: {type: string}
            waitsFor: {type: array, items: {type: string}}
        differing: {type: array, items: {type: string}}
    RetentionPreview:
      type: object
      required: [general, inForce, shortens, rules]
      properties:
        general: {type: string}
        inForce: {type: boolean}
        shortens: {type: boolean}
        rules: {$ref: '#/components/schemas/RetentionRules'}
    RetentionRules:
      type: array
      items:
        type: object
        required: [match, keep]
        properties:
          match: {type: string}
          keep: {type: string}
          cutoff: {type: string, format: date-time}
          effect:
            type: object
            required: [series]
            properties:
              series: {type: integer}
              atLeast: {type: boolean}
              examples: {type: array, items: {type: string}}
              matched:
                type: object
                description: The stored series for which this is the first rule that matches. Only a preview has it, once all nodes count them.
                required: [series]
                properties:
                  series: {type: integer}
                  atLeast: {type: boolean}
    RunningQuery:
      type: object
      required: [id, node, query, start, end, step, began, duration, waiting, samples, bytes, rule]
      properties:
        id: {type: string, description: For /api/v1/admin/queries/end.}
        node: {type: string, description: Name of the node on which it runs. It is empty for users with a scope.}
        query: {type: string, description: 'The expression, or the selector that another node reads.'}
        start: {type: number, description: Unix time.}
        end: {type: number, description: Unix time.}
        step: {type: number, description: 'Seconds, 0 for an instant query.'}
        began: {type: number, description: Unix time.}
        duration: {type: number, description: Seconds since then.}
        waiting: {type: boolean, description: It waits in the queue.}
        samples: {type: integer, description: Samples read so far.}
        bytes: {type: integer, description: Memory that it holds at the moment.}
        client: {type: string, description: Address of the client.}
        for: {type: string, description: Name of the node whose query has caused this one.}
        rule: {type: boolean, description: It comes from a rule.}
        user: {type: string, description: The user who has sent the query or owns the rule.}
        person: {type: string, description: The header X-Grafana-User.}
        dashboard: {type: string, description: The header X-Dashboard-Uid.}
        panel: {type: string, description: The header X-Panel-Id.}
        grafanaRule: {type: string, description: The header X-Rule-Uid.}
        evaluated: {type: number, description: Seconds for which it has held a slot.}
        sending: {type: boolean, description: Its client is reading the result.}
    ExpensiveQuery:
      type: object
      required: [query, rule, runs, failures, evaluated, samples, bytes, last]
      properties:
        query: {type: string, description: The expression.}
        user: {type: string, description: The user who has sent the query or owns the rule.}
        person: {type: string, description: The header X-Grafana-User.}
        dashboard: {type: string, description: The header X-Dashboard-Uid.}
        panel: {type: string, description: The header X-Panel-Id.}
        grafanaRule: {type: string, description: The header X-Rule-Uid.}
        client: {type: string, description: 'IP address of the client, if there is no person, dashboard or Grafana rule.'}
        rule: {type: boolean, description: It comes from a rule.}
        runs: {type: integer, description: Repetitions that took at least 10 ms.}
        failures: {type: integer, description: Runs that failed or were cancelled.}
        evaluated: {type: number, description: Seconds for which all runs held a slot.}
        samples: {type: integer, description: Samples that all runs read.}
        bytes: {type: integer, description: The most memory that a run held.}
        last: {type: number, description: Unix time at which the last run ended.}
    BlockStats:
      type: object
      properties:
        numSamples: {type: integer}
        numSeries: {type: integer}
        numChunks: {type: integer}
        numTombstones: {type: integer}
    BlockCompaction:
      type: object
      properties:
        level: {type: integer}
        sources: {type: array, items: {type: string}}

    Import:
      type: object
      required: [status, data]
      properties:
        status: {enum: [success, error]}
        errorType: {type: string}
        error: {type: string}
        data:
          type: object
          required: [lines, samples, exemplars, metadata, rejected]
          properties:
            lines: {type: integer, description: Lines that were read.}
            samples: {type: integer, description: 'Stored samples.'}
            dropped: {type: integer, description: Samples that relabeling has dropped.}
            exemplars: {type: integer}
            metadata: {type: integer}
            rejected:
              type: [array, 'null']
              items:
                type: object
                required: [id, message]
                properties:
                  id: {type: string}
                  message: {type: string}
                  samples: {type: integer}
                  exemplars: {type: integer}
                  metadata: {type: integer}
                  first: {type: string, description: The first one that was rejected.}

    RegionLink:
      type: object
      required: [urls, state]
      properties:
        urls: {$ref: '#/components/schemas/Names'}
        state: {enum: [up, down, unknown]}
        active: {type: boolean, description: It is one of two active sites.}
        latencySeconds: {type: number, description: How long the last probe took.}
        downSince: {type: string, format: date-time}
        lastError: {type: string}
    RegroupPlan:
      type: object
      required: [layout, replicas, bytes, sharingPairs, groupedPairs, nodes]
      properties:
        layout: {enum: [scattered, grouped, paused]}
        replicas: {type: integer, description: 'Replicas to copy, including those in progress.'}
        bytes: {type: integer, description: An estimate of their size.}
        sharingPairs: {type: integer, description: Pairs of nodes that share a shard now.}
        groupedPairs: {type: integer, description: Pairs of nodes that share a shard after regrouping.}
        nodes:
          type: array
          description: The nodes that receive replicas.
          items:
            type: object
            required: [id, name, replicas, bytes]
            properties:
              id: {type: string}
              name: {type: string}
              replicas: {type: integer}
              bytes: {type: integer}
              disk:
                type: object
                properties:
                  free: {type: integer}
                  total: {type: integer}
    Cluster:
      type: object
      required: [cluster, region, regionId, self, leader, epoch, shards, replicationFactor, nodes, moving, waiting, thin, unwritable, unreadable]
      properties:
        cluster: {type: string}
        region: {type: string}
        regionId: {type: string}
        waits: {type: string, description: What the node is waiting for before it has a place in the cluster.}
        self: {type: string, description: ID of the node that answers.}
        leader: {type: string}
        epoch: {type: integer, description: Version of the placement.}
        shards: {type: integer}
        replicationFactor: {type: integer}
        nodes: {type: array, items: {$ref: '#/components/schemas/Node'}}
        moving: {type: integer}
        waiting: {type: integer}
        thin: {type: integer, description: Shards that lack replicas.}
        unwritable: {type: integer}
        unreadable: {type: integer, description: Shards with so few living replicas that queries for their latest samples fail.}
        layout: {enum: [scattered, grouped, paused], description: How replicas are arranged.}
        regroupRecommended: {type: boolean, description: Regrouping would leave fewer pairs of nodes that share a shard.}
        upgrade:
          type: object
          description: Whether the last upgrade can still be rolled back.
          required: [version, finalized]
          properties:
            version: {type: string, description: The oldest release that can run on the data.}
            finalized: {type: boolean, description: That is the release of this node.}
            waitingFor: {type: array, items: {type: string}, description: The nodes that are down or not upgraded.}
            manual: {type: boolean, description: The upgrade is only finalized on request.}
            finalizesAt: {type: string, format: date-time, description: The time of the automatic finalization.}
            rollbackSteps: {type: array, items: {type: string}, description: The settings to change before a rollback.}
        copy:
          type: object
          description: How far the cluster is, if it is the copy of a region.
          required: [region, owedSeconds]
          properties:
            region: {type: string, description: Name of the region.}
            follows: {type: array, items: {type: string}, description: URLs at which it reads the region.}
            until: {type: string, format: date-time, description: It has the newest samples up to this time.}
            owedSeconds: {type: integer, description: Length of the older times that it still has to read.}
            promoted: {type: string, format: date-time, description: It has been a primary since this time.}
            term: {type: integer, description: 'The term of this primary, or the highest that this standby has seen.'}
            drill: {type: boolean, description: No site yields to this primary.}
            phase: {enum: [catching-up, taking-over, handing-over, restarting], description: The step of a switch that is under way.}
            promotionRisk: {type: string, description: A harm that a promotion of this standby would do.}
            abandoned: {type: string, description: Why the last switch was not completed.}
            unmerged: {type: boolean, description: A former primary has writes that its successor has not fetched.}
            keepsGroupsUntil: {type: string, format: date-time, description: It keeps the groups that its primary has lost until this time.}
            lostUntil: {type: string, format: date-time, description: Its present or former primary may have lost samples up to this time.}
            noPrimary: {type: boolean, description: All sites respond and none is the primary.}
            error: {type: string, description: What keeps this node from reading the other site.}
            advice: {type: array, items: {type: string}, description: What is outstanding or left to do after a promotion.}
            sites:
              type: array
              description: The other sites that respond.
              items:
                type: object
                properties:
                  name: {type: string}
                  url: {type: string}
                  primary: {type: boolean}
                  term: {type: integer}
                  drill: {type: boolean}
                  lagSeconds: {type: integer, description: How far a standby is behind its primary.}
                  everySeconds: {type: integer, description: How often a standby polls.}
            silentStandbys:
              type: array
              description: The standbys that this primary names, and that do not respond.
              items:
                type: object
                required: [url, error]
                properties:
                  name: {type: string}
                  url: {type: string}
                  error: {type: string}
                  rejects: {type: boolean, description: It runs but refuses the credentials of this site.}
            primaryDown:
              type: object
              description: The primary is unreachable, or has stopped evaluating rules.
              required: [since]
              properties:
                since: {type: string, format: date-time}
                stalled: {type: boolean, description: It responds but evaluates no rules.}
                error: {type: string, description: Why it is unreachable.}
                rejects: {type: boolean, description: It runs but refuses the credentials of this site.}
        zones:
          type: array
          description: Failure domains, if there are several.
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              neededToWrite: {type: boolean, description: 'If it were lost now, writes to some shards would fail.'}
              neededToRead: {type: boolean}
    Node:
      type: object
      required: [id, name, zone, address, software, health, since, state, voter, weight, protocol, lowestProtocol, replicas, filling, waiting, leaving]
      properties:
        id: {type: string}
        name: {type: string}
        zone: {type: string}
        region: {type: string, description: '`--cluster.region`; all nodes must have the same.'}
        address: {type: string}
        software: {type: string}
        health: {enum: [alive, suspect, dead, left, unknown]}
        since: {type: string, format: date-time}
        state: {enum: [active, draining, lost, outside]}
        voter: {type: boolean}
        weight: {type: integer}
        protocol: {type: integer}
        lowestProtocol: {type: integer}
        incompatible: {type: boolean}
        bringsSamples: {type: boolean, description: 'It has samples from before it joined, and is not added to the cluster.'}
        replicas: {type: integer}
        filling: {type: integer}
        waiting: {type: integer}
        leaving: {type: integer}
        copy:
          type: object
          description: Progress of the shards that it is copying.
          properties:
            shards: {type: integer}
            daysDone: {type: integer}
            daysLeft: {type: integer}
            bytes: {type: integer}
            samples: {type: integer}
        gaps:
          type: array
          description: Times for which it lacks samples.
          items:
            type: object
            required: [from, to]
            properties:
              from: {type: [string, 'null'], format: date-time}
              to: {type: [string, 'null'], format: date-time}
        neededToWrite: {type: boolean, description: 'If it were lost now, writes to some shards would fail.'}
        neededToRead: {type: boolean}
        started: {type: string, format: date-time, description: By its own clock.}
        web: {type: string, description: Its address for browsers. This field and the following ones are missing if they are unknown.}
        disk:
          type: object
          required: [free, total]
          properties:
            free: {type: integer}
            total: {type: integer}
        memory:
          type: object
          required: [used, limit]
          properties:
            used: {type: integer, description: Without garbage.}
            limit: {type: integer, description: Memory limit of the process.}
        clock:
          type: object
          required: [offset]
          properties:
            offset: {type: number, description: Seconds that it is ahead of the clock of the node that answers.}
            wrong: {type: boolean, description: Most nodes agree on another time.}
        secondsLeft: {type: integer, description: About how long it takes until the shards that move to it are copied.}
        externalLabels: {type: string, description: "The node's external labels, possibly shortened."}
        retention: {type: string, description: "How long the node keeps samples, and windows of old ones: 30d,5m:1y."}
        repair:
          type: object
          required: [gaps, days, bytes]
          properties:
            gaps: {type: integer, description: Number of gaps to compare with other replicas.}
            days: {type: number, description: Total length of these gaps.}
            bytes: {type: integer, description: What other nodes have buffered for it.}
            secondsLeft: {type: integer, description: About how long the repair takes at the present speed.}

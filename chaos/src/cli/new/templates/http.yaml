# The first rule that matches says what a response means. If none does, the outcome is unknown, which is always safe.
# Only `write` and `read` are required; chaos/docs/store-reference.md has the rest.
client:
  http:
    write: { request: 'PUT /kv/{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read:
      request: 'GET /kv/{key}'
      answers:
        - { status: 404, is: absent }
        - { status: 200, is: ok }  # the whole body is the value; or add `value: { json: /value }`
    # cas:
    #   request: 'POST /cas/{key}'
    #   json: { expected: '{expected}', value: '{value}' }
    #   answers: [{ status: 200, is: ok }, { status: 409, is: mismatch }]
    # With a status, faults can aim at the leader.
    # status:
    #   request: GET /status
    #   answers: [{ body: '"role": *"leader"', is: leader }, { status: 200, is: follower }]
    # `fail` says that an operation was not executed and never will be. A timeout is never that.
    # answers: [{ status: 503, body: 'not the leader', is: fail }]

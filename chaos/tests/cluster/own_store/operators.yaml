operators:
  transfer: { http: { request: 'POST /transfer/{target.id}' } }
  snapshot: { http: { request: POST /snapshot } }
  snapshot_file: ^snapshot$
  members: { http: { request: GET /members } }
  remove: { http: { request: 'POST /remove/{target.id}' } }
  add: { http: { request: 'POST /add/{target.id}' } }

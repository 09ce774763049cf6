# Add to .gitlab-ci.yml. Set the CI/CD variable ACKPROOF_RUNNER_IMAGE to your copy of the runner image.
ackproof-shard:
  image: docker:cli
  services: ['docker:dind']
  variables:
    DOCKER_HOST: tcp://docker:2376
    DOCKER_TLS_CERTDIR: /certs
    DOCKER_TLS_VERIFY: '1'
    DOCKER_CERT_PATH: /certs/client
  parallel: 2
  script:
    - >-
      docker run --rm --network host -v /var/run/docker.sock:/var/run/docker.sock
      -v "$CI_PROJECT_DIR:/workspace" "$ACKPROOF_RUNNER_IMAGE" run --locked --repeat 10
      --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL" --out "ackproof-out/shard-$CI_NODE_INDEX"
  artifacts:
    when: always
    paths: [ackproof-out/]

ackproof-merge:
  image: {name: $ACKPROOF_RUNNER_IMAGE, entrypoint: ['']}
  needs: [ackproof-shard]
  when: always
  script:
    - ackproof report merge ackproof-out/shard-* --out ackproof-out
  artifacts:
    when: always
    paths: [ackproof-out/]
    reports: {junit: ackproof-out/junit.xml}

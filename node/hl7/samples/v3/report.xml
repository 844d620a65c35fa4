<ClinicalDocument xmlns="urn:hl7-org:v3">
  <id root="2.16.156.10011.1.1" extension="DOC1"/>
  <code code="C0006"/>
  <effectiveTime value="20260105090000"/>
  <confidentialityCode code="N"/>
  <recordTarget>
    <patientRole>
      <id root="2.16.156.10011.1.32" extension="BG1"/>
      <id root="2.16.156.10011.1.24" extension="R1"/>
      <patient>
        <name>测试患者</name>
      </patient>
    </patientRole>
  </recordTarget>
  <legalAuthenticator>
    <time/>
    <assignedEntity>
      <assignedPerson>
        <name>测试主任</name>
      </assignedPerson>
    </assignedEntity>
  </legalAuthenticator>
  <relatedDocument typeCode="RPLC">
    <parentDocument>
      <id/>
    </parentDocument>
  </relatedDocument>
  <component>
    <structuredBody>
      <component>
        <section>
          <entry>
            <observation>
              <code code="DE04.30.019.00" displayName="检查项目代码"/>
              <value>BW23ZYZZZ</value>
            </observation>
          </entry>
          <entry>
            <observation>
              <code code="DE04.50.131.00" displayName="检查报告结果-客观所见"/>
              <value>直径&lt;5mm</value>
            </observation>
          </entry>
          <entry>
            <observation>
              <code code="DE04.50.132.00" displayName="检查报告结果-主观提示"/>
              <value>右肺结节</value>
            </observation>
          </entry>
          <entry>
            <observation>
              <code code="DE06.00.179.00" displayName="检查报告备注"/>
              <value>NA</value>
            </observation>
          </entry>
        </section>
      </component>
    </structuredBody>
  </component>
</ClinicalDocument>
